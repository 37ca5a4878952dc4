// SPDX-License-Identifier: Apache-2.0
//
// Reads any bytes as a metadata log and as a snapshot. What is accepted must survive a round trip,
// and its changes must tell a broker the same as its whole state.
//
// Input: record batches. Their checksums and offsets are corrected first, so that changed records
// are decoded, and batches can change places.
#include "broker/cluster/kraft/replay.h"
#include "broker/cluster/kraft/snapshot.h"
#include "test/support/kraft_kit.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void mend(struct slice input, struct buf *bytes)
{
    struct kbatch b;
    int64_t offset = 0;
    while (kbatch_next(&input, &b) == ERR_OK && b.magic == KBATCH_MAGIC) {
        b.base_offset = offset;
        b.leader_epoch = 1;
        offset += b.count;
        kbatch_encode(bytes, &b, b.records);
    }
    buf_put_slice(bytes, input);
}

// At the highest level a snapshot loses nothing.
static void check(struct kraft_image *m, struct kraft_mirror *mirror, struct buf *why)
{
    struct kraft_record r = {.type = KRAFT_FEATURE_RECORD,
                             .feature = {SLICE_LIT(KRAFT_LEVEL_FEATURE), KRAFT_LEVEL_MAX}};
    enum err e = kraft_image_apply(m, &r, m->end.offset++, why);
    must(!e);
    struct kraft_image copy;
    kraft_mirror_follow(mirror, m);
    kraft_kit_round_trip(m, mirror, &copy);
    kraft_image_replace(m, &copy);
    kraft_mirror_follow(mirror, m);
}

static void read_batches(struct slice bytes, bool is_snapshot)
{
    struct kraft_image m;
    struct kraft_mirror mirror;
    struct buf why = {0};
    kraft_image_init(&m, 1);
    kraft_mirror_init(&mirror);
    enum err e = ERR_OK;
    if (is_snapshot) {
        e = kraft_snapshot_decode(&m, (struct kraft_position){9, 1}, bytes, &why);
    }
    for (struct kbatch b; !e && !is_snapshot && !kbatch_next(&bytes, &b);) {
        kraft_mirror_follow(&mirror, &m);
        e = kraft_replay(&m, &b.bytes, INT64_MAX, &why);
    }
    must(e ? why.n > 0 : why.n == 0);
    if (!e) {
        check(&m, &mirror, &why);
    }
    kraft_mirror_fini(&mirror);
    kraft_image_fini(&m);
    buf_fini(&why);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buf bytes = {0};
    mend(slice_of(data, size), &bytes);
    read_batches(buf_slice(&bytes), false);
    read_batches(buf_slice(&bytes), true);
    buf_fini(&bytes);
    return 0;
}
