// SPDX-License-Identifier: Apache-2.0
//
// Any bytes as what a producer sends, in any message format, with right checksums. What a leader
// accepts must be a batch whose header agrees with its records, and must convert to old messages.
#include "broker/storage/batch/old_format.h"
#include "base/must.h"
#include "broker/storage/batch/codec.h"
#include "broker/storage/log/validate.h"
#include "test/support/batch_sums.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

// Reads it with another decoder than the leader's.
static void check_accepted(const struct kbatch *b)
{
    must(kbatch_crc_is_valid(b));
    struct buf memory = {0}, back = {0};
    struct slice records;
    enum err e = plog_records_of(b, &memory, &records);
    must(!e || e == ERR_LIMIT);
    struct kin in = kin_of(records);
    int64_t latest = -1;
    for (int32_t i = 0; i < b->count && !e; i++) {
        struct krecord r;
        krecord_next(&in, &r);
        must(!in.err);
        must(r.offset_delta == i);
        latest = krecord_time(b, &r) > latest ? krecord_time(b, &r) : latest;
    }
    must(kin_left(&in) == 0);
    must(e || latest == b->max_timestamp);
    size_t unpacked;
    must(plog_to_old(b->bytes, 1, 0, SIZE_MAX, &back, &unpacked) == e);
    buf_fini(&memory);
    buf_fini(&back);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buf sent = {0}, remade = {0}, back = {0};
    buf_put(&sent, data, size);
    batch_sums_mend(&sent);
    size_t unpacked; // stored ones may be damaged
    (void)!plog_to_old(buf_slice(&sent), 0, 0, SIZE_MAX, &back, &unpacked);
    struct plog_validator *v = plog_validator_new();
    struct plog_conf conf = plog_conf_default();
    struct plog_appended result = {0};
    struct kbatch b;
    if (!plog_validate(v, &conf, sent.p, sent.n, (struct wall){0}, &b, &remade, &result)) {
        check_accepted(&b);
    }
    mem_free(result.blamed);
    plog_validator_free(&v);
    buf_fini(&sent);
    buf_fini(&remade);
    buf_fini(&back);
    return 0;
}
