// SPDX-License-Identifier: Apache-2.0
//
// Reads any bytes as a restore point, as the state of a partition's backup, and as the name of an
// object. What is accepted must give the same again when it is written.
//
// Input: a point or a state without its checksum, which is added here, or the plain content of a
// point.
#include "base/crc32c.h"
#include "base/must.h"
#include "broker/replication/backup/point.h"
#include "broker/replication/backup/state.h"
#include "broker/storage/batch/codec.h"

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

// A restore relies on each extent having its pack, and on the pieces being contiguous.
static void use_entry(const struct backup_point *p, const struct backup_partition *entry)
{
    struct kbackup_state s;
    kbackup_state_of_entry(entry, p->time_ms, &s);
    for (size_t i = 0; i < s.pieces.n; i++) {
        const struct kbackup_piece *x = &s.pieces.v[i];
        must(!x->size || kpoint_pack(p->packs, (size_t)p->packs_n, x->round, (int64_t)x->nonce));
    }
    kbackup_state_fini(&s);
}

static void read_point(struct slice bytes)
{
    struct arena mem = {0};
    struct buf again = {0};
    struct backup_point *p, *same;
    if (!kpoint_decode(bytes, &mem, &p)) {
        for (int32_t i = 0; i < p->topics_n; i++) {
            for (int32_t k = 0; k < p->topics[i].partitions_n; k++) {
                use_entry(p, kpoint_partition(p, &p->topics[i].id, k));
            }
        }
        must(!kpoint_encode(p, &again));
        must(!kpoint_decode(buf_slice(&again), &mem, &same));
        must(same->topics_n == p->topics_n);
    }
    buf_fini(&again);
    arena_fini(&mem);
}

// Mutations of compressed bytes would hardly reach the fields.
static void read_plain_point(struct slice plain)
{
    struct buf b = {0};
    buf_put_slice(&b, SLICE_LIT("RVRP"));
    buf_put_i32(&b, 1);
    buf_put_i32(&b, (int32_t)plain.n);
    plog_pack(KBATCH_ZSTD, plain, &b);
    buf_put_i32(&b, (int32_t)crc32c(0, buf_slice(&b)));
    read_point(buf_slice(&b));
    buf_fini(&b);
}

static void read_point_name(struct slice text)
{
    struct arena mem = {0};
    struct kpoint_name name, same;
    struct backup_pack pack;
    if (kpoint_name_parse(text, &name)) {
        must(kpoint_name_parse(slice_str(kpoint_name_fmt(&mem, "", &name)), &same));
        must(same.round == name.round);
    }
    if (kpoint_pack_parse(text, &pack)) {
        must(pack.round >= 0);
    }
    arena_fini(&mem);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buf b = {0};
    buf_put(&b, data, size);
    read_state(buf_slice(&b));
    read_plain_point(buf_slice(&b));
    read_point_name(buf_slice(&b));
    buf_put_i32(&b, (int32_t)crc32c(0, buf_slice(&b)));
    read_state(buf_slice(&b));
    read_point(buf_slice(&b));

    struct kbackup_piece p;
    b.p[size] = 0;
    if (kbackup_piece_parse((const char *)b.p, &p)) {
        must(p.start >= 0);
        must(p.epoch >= 0);
    }
    buf_fini(&b);
    return 0;
}
