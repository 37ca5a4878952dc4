// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/backup/state.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/crc32c.h"
#include "broker/wire/kin.h"

#define MAGIC "RVBP"

enum { VERSION = 1, CRC_BYTES = 4, PIECE_SPARSE = 1 };

// ---- pieces

void kbackup_pieces_add(struct kbackup_pieces *all, const struct kbackup_piece *p)
{
    must(!all->n || all->v[all->n - 1].end == p->start);
    mem_grow((void **)&all->v, &all->cap, all->n + 1, sizeof(*all->v));
    all->v[all->n++] = *p;
}

void kbackup_pieces_fini(struct kbackup_pieces *all)
{
    mem_free(all->v);
    *all = (struct kbackup_pieces){0};
}

const struct kbackup_piece *kbackup_pieces_find(const struct kbackup_pieces *all,
                                                const struct kbackup_piece *p)
{
    size_t low = 0, high = all->n;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (all->v[middle].start < p->start) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    const struct kbackup_piece *at = low < all->n ? &all->v[low] : NULL;
    return at && at->start == p->start && at->epoch == p->epoch && at->nonce == p->nonce ? at
                                                                                         : NULL;
}

// ---- the state

void kbackup_state_fini(struct kbackup_state *s)
{
    plog_epochs_fini(&s->epochs);
    kbackup_pieces_fini(&s->pieces);
    *s = (struct kbackup_state){0};
}

void kbackup_state_encode(const struct kbackup_state *s, struct buf *to)
{
    size_t at = to->n;
    buf_put_slice(to, SLICE_LIT(MAGIC));
    buf_put_i32(to, VERSION);
    buf_put_i32(to, s->leader_epoch);
    buf_put_i64(to, s->writes);
    buf_put_i64(to, s->time_ms);
    buf_put_i64(to, s->start);
    buf_put_i64(to, s->end);
    buf_put_i32(to, (int32_t)s->epochs.n);
    for (size_t i = 0; i < s->epochs.n; i++) {
        buf_put_i32(to, s->epochs.v[i].epoch);
        buf_put_i64(to, s->epochs.v[i].start);
    }
    buf_put_i32(to, (int32_t)s->pieces.n);
    buf_put_i64(to, s->pieces.n ? s->pieces.v[0].start : s->end);
    for (size_t i = 0; i < s->pieces.n; i++) {
        const struct kbackup_piece *p = &s->pieces.v[i];
        buf_put_i64(to, p->end);
        buf_put_i64(to, (int64_t)p->nonce);
        buf_put_i32(to, p->epoch);
        buf_put_i32(to, (int32_t)p->size);
        buf_put_i32(to, (int32_t)p->crc);
        buf_put_u8(to, p->is_sparse ? PIECE_SPARSE : 0);
    }
    buf_put_i32(to, (int32_t)crc32c(0, slice_skip(buf_slice(to), at)));
}

static void require(struct kin *in, bool holds)
{
    if (!holds) {
        kin_fail(in, ERR_CORRUPT);
    }
}

static void get_epochs(struct kin *in, struct kbackup_state *s)
{
    struct plog_epoch last = {-1, -1};
    int32_t n = kin_i32(in);
    require(in, n >= 0 && n <= KBACKUP_EPOCHS_MAX);
    for (int32_t i = 0; i < n && !in->err; i++) {
        int32_t epoch = kin_i32(in);
        int64_t start = kin_i64(in);
        require(in, epoch > last.epoch && epoch <= s->leader_epoch);
        require(in, start > last.start && start <= s->end);
        plog_epochs_assign(&s->epochs, epoch, start);
        last = (struct plog_epoch){epoch, start};
    }
}

static void get_pieces(struct kin *in, struct kbackup_state *s)
{
    int32_t n = kin_i32(in);
    struct kbackup_piece p = {.end = kin_i64(in)};
    require(in, n >= 0 && n <= KBACKUP_PIECES_MAX && p.end >= 0);
    for (int32_t i = 0; i < n && !in->err; i++) {
        p.start = p.end;
        p.end = kin_i64(in);
        p.nonce = (uint64_t)kin_i64(in);
        p.epoch = kin_i32(in);
        p.size = (uint32_t)kin_i32(in);
        p.crc = (uint32_t)kin_i32(in);
        int8_t flags = kin_i8(in);
        p.is_sparse = flags == PIECE_SPARSE;
        require(in, p.end > p.start && p.epoch >= 0 && p.epoch <= s->leader_epoch);
        require(in, p.size > 0 && p.size <= KBACKUP_PIECE_MAX && (!flags || p.is_sparse));
        kbackup_pieces_add(&s->pieces, &p);
    }
    require(in, p.end == s->end);
}

enum err kbackup_state_decode(struct slice bytes, struct kbackup_state *s)
{
    *s = (struct kbackup_state){0};
    struct slice magic = SLICE_LIT(MAGIC);
    if (bytes.n < magic.n + CRC_BYTES || !slice_has_prefix(bytes, magic)) {
        return ERR_CORRUPT;
    }
    struct slice summed = slice_of(bytes.p, bytes.n - CRC_BYTES);
    if (crc32c(0, summed) != be32_get(bytes.p + summed.n)) {
        return ERR_CORRUPT;
    }
    struct kin in = kin_of(slice_skip(summed, magic.n));
    int32_t version = kin_i32(&in);
    if (version != VERSION) {
        return version > VERSION ? ERR_UNSUPPORTED : ERR_CORRUPT;
    }
    s->leader_epoch = kin_i32(&in);
    s->writes = kin_i64(&in);
    s->time_ms = kin_i64(&in);
    s->start = kin_i64(&in);
    s->end = kin_i64(&in);
    require(&in, s->leader_epoch >= 0 && s->writes > 0 && s->writes < INT64_MAX);
    require(&in, s->start >= 0 && s->start <= s->end && s->end <= KBACKUP_OFFSET_MAX);
    get_epochs(&in, s);
    get_pieces(&in, s);
    if (in.err || kin_left(&in)) {
        kbackup_state_fini(s);
        return ERR_CORRUPT;
    }
    return ERR_OK;
}

enum err kbackup_state_get(struct kbucket_call *c, const char *folder, struct kbackup_state *s)
{
    struct arena mem = {0};
    struct buf bytes = {0};
    const char *name = arena_fmt(&mem, "%s" KBACKUP_STATE, folder);
    enum err e = kbucket_get(c, name, KBACKUP_STATE_MAX, &bytes);
    if (!e && (e = kbackup_state_decode(buf_slice(&bytes), s))) {
        snprintf(c->why, sizeof(c->why), "The object %.400s %s", name,
                 e == ERR_UNSUPPORTED ? "was written by a later release" : "is damaged");
        e = e == ERR_UNSUPPORTED ? e : ERR_MALFORMED;
    }
    buf_fini(&bytes);
    arena_fini(&mem);
    return e;
}

void kbackup_state_of_entry(const struct backup_partition *entry, int64_t point_ms,
                            struct kbackup_state *s)
{
    const struct backup_log *log = &entry->log;
    const struct backup_chain *chain = &entry->saved;
    *s = (struct kbackup_state){.leader_epoch = log->leader_epoch,
                                .writes = 1,
                                .time_ms = chain->as_of_ms < 0 ? point_ms : chain->as_of_ms,
                                .start = log->start,
                                .end = chain->end};
    for (int32_t i = 0; i < log->epochs_n; i++) {
        plog_epochs_assign(&s->epochs, log->epochs[i].epoch, log->epochs[i].start);
    }
    for (int32_t i = 0; i < chain->extents_n; i++) {
        const struct backup_extent *e = &chain->extents[i];
        struct kbackup_piece p = {.start = e->start,
                                  .end = e->end,
                                  .nonce = (uint64_t)e->nonce,
                                  .epoch = log->leader_epoch,
                                  .size = (uint32_t)e->size,
                                  .crc = (uint32_t)e->crc,
                                  .is_sparse = e->is_sparse || !e->size,
                                  .is_packed = true,
                                  .round = e->round,
                                  .at = (uint32_t)e->at};
        kbackup_pieces_add(&s->pieces, &p);
    }
}

// ---- names

void kbackup_piece_fmt(const struct kbackup_piece *p, char name[KBACKUP_NAME_MAX])
{
    snprintf(name, KBACKUP_NAME_MAX, "%020" PRId64 "-%010" PRId32 "-%020" PRIu64 ".log", p->start,
             p->epoch, p->nonce);
}

// Skips the digits and the character behind them. kbackup_piece_parse() checks both.
static uint64_t take_number(const char **at)
{
    uint64_t n = 0;
    for (; **at >= '0' && **at <= '9'; (*at)++) {
        n = n * 10 + (uint64_t)(**at - '0');
    }
    *at += **at != 0;
    return n;
}

bool kbackup_piece_parse(const char *name, struct kbackup_piece *p)
{
    char again[KBACKUP_NAME_MAX];
    const char *at = name;
    *p = (struct kbackup_piece){.start = (int64_t)(take_number(&at) & INT64_MAX)};
    p->epoch = (int32_t)(take_number(&at) & INT32_MAX);
    p->nonce = take_number(&at);
    kbackup_piece_fmt(p, again);
    return strcmp(name, again) == 0;
}
