// SPDX-License-Identifier: Apache-2.0
//
//   the log's job opens the segments -> a job beside it finds the ranges
//       -> a transfer checks and sums the batches, and then sends them
#include "broker/replication/backup/copy.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/crc32c.h"
#include "broker/storage/segment/walk.h"
#include "sasl/md5.h"

enum { PIECE_BYTES = 16 << 20 };

static enum err fail(struct kbackup_copy *c, const char *why)
{
    snprintf(c->transfer.call.why, sizeof(c->transfer.call.why),
             "The records from offset %" PRId64 " on are not copied, because %s", c->want.from,
             why);
    return c->transfer.err = ERR_IO;
}

// ---- in jobs of the store

static void open_segments(struct kstore *s, struct kstore_task *t)
{
    (void)s;
    struct kbackup_copy *c = t->owner;
    uint64_t bytes = 0;
    for (int64_t at = c->want.from;
         at >= 0 && at < c->want.to && bytes < PIECE_BYTES && c->seeks_n < KBACKUP_COPY_SEGMENTS;) {
        struct plog_seek *seek = &c->seeks[c->seeks_n];
        int16_t error = plog_seek_begin(t->work->log->plog, at, c->want.to, seek);
        if (error) {
            c->is_outrun = error != KERR_KAFKA_STORAGE_ERROR;
            (void)fail(c, "the log cannot be read");
            return;
        }
        bytes += c->seeks_n++ ? seek->size : 0;
        at = seek->next_base;
    }
}

static void find_ranges(struct kstore *store, struct kstore_task *t)
{
    (void)store;
    struct kbackup_copy *c = t->owner;
    size_t bytes = 0;
    for (struct plog_seek *s = c->seeks; s < c->seeks + c->seeks_n; s++) {
        bool is_wanted = !c->transfer.err && !c->ends_early && bytes < PIECE_BYTES;
        struct plog_range r;
        int64_t next;
        if (plog_seek_end(s, is_wanted ? PIECE_BYTES - bytes : 0, is_wanted, &r, &next) ||
            s->damaged) {
            (void)fail(c, "the log is damaged");
        } else if (is_wanted) {
            bool has_next = (!r.n ? next : s->next_base) >= 0 && s->next_base < c->want.to;
            c->piece.end = has_next ? s->next_base : c->want.to;
            c->ends_early = r.n && r.at + r.n < s->size;
        }
        if (r.n) {
            c->ranges[c->ranges_n++] = r;
            bytes += r.n;
        }
    }
}

// ---- in the transfer

struct sums {
    struct md5 md5;
    uint64_t size;
    int64_t next; // the offset behind the batches so far
};

static enum err sum_batch(struct kbackup_copy *c, const struct kbatch *b, struct sums *sums)
{
    int64_t last = kbatch_last_offset(b);
    if (!kbatch_crc_is_valid(b) || last < sums->next || last >= c->want.to ||
        (sums->size && b->base_offset < sums->next) ||
        sums->size + b->bytes.n > KBACKUP_PIECE_MAX) {
        return ERR_CORRUPT;
    }
    c->piece.is_sparse |= b->base_offset > sums->next || b->count <= b->last_delta;
    c->piece.crc = crc32c(c->piece.crc, b->bytes);
    md5_add(&sums->md5, b->bytes);
    sums->size += b->bytes.n;
    sums->next = last + 1;
    return ERR_OK;
}

// Leaves only whole batches in the range.
static enum err sum_range(struct kbackup_copy *c, struct plog_range *r, struct sums *sums)
{
    struct plog_walk w;
    struct kbatch b;
    enum err e;
    plog_walk_init(&w, r->file, r->at, r->at + r->n, false);
    while (!(e = plog_walk_peek(&w, true, &b)) && !(e = sum_batch(c, &b, sums))) {
        plog_walk_skip(&w, &b);
    }
    r->n = (size_t)(w.at - r->at);
    plog_walk_fini(&w);
    bool may_be_cut = c->ends_early && r == &c->ranges[c->ranges_n - 1] && r->n;
    return e == ERR_NOTFOUND || (e == ERR_CUT && may_be_cut) ? ERR_OK : e;
}

static enum err read_ranges(void *copy, uint64_t at, uint8_t *p, size_t n)
{
    for (const struct plog_range *r = ((struct kbackup_copy *)copy)->ranges; n; r++) {
        size_t got, part = at >= r->n ? 0 : r->n - at < n ? r->n - at : n;
        struct env *env = r->file->env;
        enum err e = part ? env->ops->file_read(env, r->fd, r->at + at, p, part, &got) : ERR_OK;
        if (e || (part && got < part)) {
            return ERR_IO;
        }
        at = part ? 0 : at - r->n;
        p += part;
        n -= part;
    }
    return ERR_OK;
}

static enum err send_piece(struct ktransfer *t)
{
    struct kbackup_copy *c = t->owner;
    struct sums sums = {.next = c->want.from};
    md5_init(&sums.md5);
    for (size_t i = 0; i < c->ranges_n; i++) {
        enum err e = sum_range(c, &c->ranges[i], &sums);
        if (e) {
            return fail(c,
                        plog_walk_is_damage(e) ? "the log is damaged" : "the log cannot be read");
        }
    }
    c->piece.end = c->ends_early || c->piece.end < sums.next ? sums.next : c->piece.end;
    c->piece.is_sparse |= sums.next < c->piece.end;
    c->piece.size = (uint32_t)sums.size;

    struct kbucket_body body = {.size = sums.size, .read = read_ranges, .ctx = c};
    struct arena mem = {0};
    char name[KBACKUP_NAME_MAX];
    md5_end(&sums.md5, body.md5);
    kbackup_piece_fmt(&c->piece, name);
    enum err e = kbucket_put_body(&t->call, arena_fmt(&mem, "%s%s", c->folder, name), &body);
    arena_fini(&mem);
    return e;
}

// ---- on the loop

static void finish(struct ktransfer *t)
{
    struct kbackup_copy *c = t->owner;
    for (size_t i = 0; i < c->ranges_n; i++) {
        kreads_close(&c->store->reads, &c->ranges[i]);
    }
    c->done(c);
}

static void on_ranges(struct kstore_task *t)
{
    struct kbackup_copy *c = t->owner;
    if (!c->transfer.err && (c->is_cancelled || !kowner_permits(c->remote))) {
        (void)fail(c, "this broker may not write to the bucket");
    }
    if (c->transfer.err || !c->ranges_n) {
        c->piece.is_sparse = true;
        finish(&c->transfer);
    } else {
        ktransfer_begin(&c->remote->transfers, &c->transfer);
    }
}

// This job runs even after an error, because it closes the segments.
static void on_segments(struct kstore_task *t)
{
    struct kbackup_copy *c = t->owner;
    c->task =
        (struct kstore_task){.op = KSTORE_RUN, .run = find_ranges, .done = on_ranges, .owner = c};
    kstore_put(c->store, &c->task);
}

void kbackup_copy_begin(struct kbackup_copy *c, struct kstore_log *log)
{
    must(c->want.from < c->want.to);
    c->transfer =
        (struct ktransfer){.kind = KTRANSFER_OTHER, .run = send_piece, .done = finish, .owner = c};
    c->work = (struct kwork){.log = log};
    c->task = (struct kstore_task){.op = KSTORE_RUN,
                                   .work = &c->work,
                                   .work_n = 1,
                                   .run = open_segments,
                                   .is_short = true,
                                   .done = on_segments,
                                   .owner = c};
    kstore_put(c->store, &c->task);
}

void kbackup_copy_cancel(struct kbackup_copy *c)
{
    c->is_cancelled = true;
    ktransfer_cancel(&c->transfer);
}
