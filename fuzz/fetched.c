// SPDX-License-Identifier: Apache-2.0
//
// Any bytes as the records of a Fetch response, with right checksums, and as the JSON of a record.
// Offsets must rise, and each record must come back from its JSON byte for byte.
#include "broker/operate/manage/fetched.h"
#include "base/must.h"
#include "test/support/batch_sums.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_json(const struct kmanage_record *r)
{
    struct buf text = {0};
    struct arena mem = {0};
    struct kmanage_record back;
    kmanage_record_json(&(struct json){.b = &text}, r, 3);
    buf_clear(&text);
    kmanage_record_json(&(struct json){.b = &text}, r, 0);
    must(!kmanage_record_from_json(buf_slice(&text), &mem, &back));
    must(slice_eq(back.key, r->key));
    must(slice_eq(back.value, r->value));
    must(back.headers_n == r->headers_n);
    struct kin ours = kin_of(r->headers), theirs = kin_of(back.headers);
    for (int32_t i = 0; i < r->headers_n; i++) {
        struct kmanage_header a = kmanage_header_get(&ours), b = kmanage_header_get(&theirs);
        must(slice_eq(a.key, b.key));
        must(slice_eq(a.value, b.value));
    }
    buf_fini(&text);
    arena_fini(&mem);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buf batches = {0};
    buf_put(&batches, data, size);
    batch_sums_mend(&batches);
    struct fetch_response_aborted aborted[] = {{1, 0}, {1, 4}, {0, 2}};
    struct fetch_response_partition p = {.records = buf_slice(&batches),
                                         .aborted_transactions = aborted,
                                         .aborted_transactions_n = 3};
    struct kfetched f;
    size_t budget = 1 << 20;
    kfetched_init(&f, &p, 0, INT64_MAX, true);
    for (int64_t last = -1; kfetched_peek(&f, &budget); kfetched_take(&f)) {
        must(f.record.offset > last);
        last = f.record.offset;
        check_json(&f.record);
    }
    kfetched_fini(&f);
    buf_fini(&batches);

    struct arena mem = {0};
    struct kmanage_record r;
    if (!kmanage_record_from_json(slice_of(data, size), &mem, &r)) {
        check_json(&r);
    }
    arena_fini(&mem);
    return 0;
}
