// SPDX-License-Identifier: Apache-2.0
//
// Any bytes as a file that was set aside, with right checksums up to its first damage. The size of
// the pieces must not change what is found, and no damage may hide an intact batch at the end.
#include "broker/operate/manage/file_scan.h"
#include "base/hash.h"
#include "base/must.h"
#include "broker/operate/manage/fetched.h"
#include "test/support/batch_sums.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static bool next(struct kfile_scan *s, struct slice file, size_t piece, struct kbatch *b)
{
    enum kfile_step step;
    while ((step = kfile_scan_next(s, b)) == KFILE_NEEDS_BYTES) {
        struct slice rest = slice_skip(file, (size_t)kfile_scan_wanted(s));
        must(rest.n);
        kfile_scan_put(s, slice_head(rest, rest.n < piece ? rest.n : piece));
    }
    return step == KFILE_BATCH;
}

static void read_records(const struct kbatch *b, size_t *budget)
{
    struct fetch_response_partition p = {.records = b->bytes};
    struct kfetched f;
    kfetched_init(&f, &p, 0, INT64_MAX, false);
    while (kfetched_peek(&f, budget)) {
        must(!(b->attributes & KBATCH_CONTROL));
        kfetched_take(&f);
    }
    kfetched_fini(&f);
}

// Returns a hash of the batches. Without `judges` it collects the markers.
static uint64_t scan(struct slice file, size_t piece, size_t last_at, struct kfile_markers *m,
                     bool judges)
{
    struct kfile_scan s = {.size = (int64_t)file.n};
    struct kbatch b;
    uint64_t hash = 0;
    size_t found = 0, end = 0, budget = 1 << 20;
    while (next(&s, file, piece, &b)) {
        end = (size_t)s.position;
        must(slice_eq(b.bytes, slice_of(file.p + end - b.bytes.n, b.bytes.n)));
        found += b.bytes.n;
        hash = hash_bytes(hash + end, b.bytes);
        if (judges) {
            must(kfile_markers_judge(m, &s, &b) == KFILE_COMMITTED ||
                 b.attributes & KBATCH_TRANSACTIONAL);
            read_records(&b, &budget);
        } else {
            kfile_markers_add(m, &s, &b);
        }
    }
    must(found + (size_t)s.lost_bytes == file.n);
    must(end > last_at);
    kfile_scan_fini(&s);
    return hash;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buf file = {0};
    buf_put(&file, data, size);
    batch_sums_mend(&file);
    if (size % 2) { // damage that the checksum shows
        file.p[size / 2] ^= 1;
    }
    struct kbatch_builder last;
    kbatch_begin(&last, &file, 0, 0);
    kbatch_put(&last, SLICE_NULL, SLICE_NULL, 0);
    kbatch_end(&last);

    struct kfile_markers markers = {0};
    uint64_t whole = scan(buf_slice(&file), file.n, size, &markers, false);
    must(scan(buf_slice(&file), 1 + size % 97, size, &markers, true) == whole);
    kfile_markers_fini(&markers);
    buf_fini(&file);
    return 0;
}
