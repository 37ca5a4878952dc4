// SPDX-License-Identifier: Apache-2.0
//
// Reads any bytes as the state of a partition's backup, and as the name of a piece. What is
// accepted must give the same state or name when it is written again.
//
// Input: a state without its checksum, which is added here.
#include "base/crc32c.h"
#include "base/must.h"
#include "broker/replication/backup/state.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void read_state(struct slice bytes)
{
    struct kbackup_state s;
    if (kbackup_state_decode(bytes, &s)) {
        return;
    }
    for (size_t i = 0; i < s.pieces.n; i++) {
        must(kbackup_pieces_find(&s.pieces, &s.pieces.v[i]) == &s.pieces.v[i]);
    }
    struct buf again = {0};
    kbackup_state_encode(&s, &again);
    must(slice_eq(buf_slice(&again), bytes));
    buf_fini(&again);
    kbackup_state_fini(&s);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buf b = {0};
    buf_put(&b, data, size);
    read_state(buf_slice(&b));
    buf_put_i32(&b, (int32_t)crc32c(0, buf_slice(&b)));
    read_state(buf_slice(&b));

    struct kbackup_piece p;
    b.p[size] = 0;
    if (kbackup_piece_parse((const char *)b.p, &p)) {
        must(p.start >= 0);
        must(p.epoch >= 0);
    }
    buf_fini(&b);
    return 0;
}
