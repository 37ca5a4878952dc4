// SPDX-License-Identifier: Apache-2.0
//
// From offsets and timestamps to places in files. A lookup reads an index entry or a few and walks
// the headers of a few batches; the records themselves are read by whoever has the range.
#include "base/mem.h"
#include "broker/log/codec.h"
#include "broker/log/log.h"
#include "broker/log/txnindex.h"

// The segment that offset lies in, or the gap before the next one.
static size_t segment_of(const struct plog *log, int64_t offset)
{
    size_t low = 0, high = log->segments_n;
    while (low + 1 < high) {
        size_t middle = low + (high - low) / 2;
        if (log->segments[middle].base <= offset) {
            low = middle;
        } else {
            high = middle;
        }
    }
    return low;
}

static int16_t failed(const struct plog *log, enum err e, int64_t offset)
{
    log_error(&log->env->log, "%s: reading at offset %lld failed: %s", log->path, (long long)offset,
              err_text(e));
    return KERR_KAFKA_STORAGE_ERROR;
}

// ---- ranges

// The index of the active segment is in memory and changes. That of others is left to the second
// step.
static enum err begin(struct plog *log, size_t i, struct plog_seek *s)
{
    const struct plog_segment *g = &log->segments[i];
    enum err e = plog_segment_file(g, log->env, log->path, &s->file);
    e = e ? e : plog_segment_index(g, log->env, log->path, PLOG_KIND_INDEX, &s->index);
    if (e) {
        plog_file_drop(&s->file);
        return e;
    }
    s->base = g->base;
    s->size = g->size;
    s->indexed = s->index.env != NULL;
    if (i + 1 < log->segments_n) {
        s->next_base = log->segments[i + 1].base;
    }
    s->limit = s->limit < plog_segment_end(log, i) ? s->limit : INT64_MAX;
    if (!s->indexed) {
        e = plog_index_find(&s->index, s->base, s->offset, &s->from);
        if (!e && s->limit < INT64_MAX) {
            e = plog_index_find(&s->index, s->base, s->limit, &s->limit_from);
        }
        must(e == ERR_OK); // it is in memory, or empty
    }
    return ERR_OK;
}

int16_t plog_seek_begin(struct plog *log, int64_t offset, int64_t limit, struct plog_seek *s)
{
    limit = limit < log->end ? limit : log->end;
    *s = (struct plog_seek){.offset = offset, .limit = limit, .next_base = -1};
    if (offset < log->start || offset > log->end) {
        return KERR_OFFSET_OUT_OF_RANGE;
    }
    enum err e = offset < limit ? begin(log, segment_of(log, offset), s) : ERR_OK;
    return e ? failed(log, e, offset) : KERR_NONE;
}

// Bytes behind this distance from the end of a file were written a moment ago, and are in the page
// cache.
enum { NEW_BYTES = 4 * 1024 * 1024 };

bool plog_seek_is_cold(const struct plog_seek *s, size_t max_bytes)
{
    if (!s->file || (!s->indexed && s->size - s->from <= NEW_BYTES)) {
        return false;
    }
    uint64_t left = s->size - s->from;
    return s->indexed || !s->file->env->ops->file_is_warm(s->file->env, s->file->fd, s->from,
                                                          left < max_bytes ? left : max_bytes);
}

static enum err search(struct plog_seek *s, size_t max_bytes, bool first_whole,
                       struct plog_range *r, int64_t *next)
{
    enum err e = ERR_OK;
    if (s->indexed) {
        e = plog_index_find(&s->index, s->base, s->offset, &s->from);
        if (!e && s->limit < INT64_MAX) {
            e = plog_index_find(&s->index, s->base, s->limit, &s->limit_from);
        }
    }
    uint64_t at, end = s->size;
    struct kbatch b, beyond;
    e = e ? e : plog_segment_walk(s->file, s->size, s->from, s->offset, &at, &b);
    if (e == ERR_NOTFOUND) { // compaction has left nothing from here to the next segment
        *next = s->next_base;
        return ERR_OK;
    }
    if (e || b.base_offset >= s->limit) {
        return e;
    }
    if (s->limit < INT64_MAX) {
        e = plog_segment_walk(s->file, s->size, s->limit_from, s->limit, &end, &beyond);
        if (e && e != ERR_NOTFOUND) {
            return e;
        }
    }
    size_t most = first_whole && max_bytes < b.bytes.n ? b.bytes.n : max_bytes;
    uint64_t n = end - at < most ? end - at : most;
    if (n >= b.bytes.n) { // else not even one batch
        *r = (struct plog_range){.file = plog_file_ref(s->file),
                                 .fd = s->file->fd,
                                 .at = at,
                                 .n = (size_t)n,
                                 .empty = kbatch_is_empty(&b)};
    }
    return ERR_OK;
}

int16_t plog_seek_end(struct plog_seek *s, size_t max_bytes, bool first_whole, struct plog_range *r,
                      int64_t *next)
{
    *r = (struct plog_range){.fd = -1};
    *next = -1;
    enum err e = s->file ? search(s, max_bytes, first_whole, r, next) : ERR_OK;
    if (e) {
        log_error(&s->file->env->log, "%s: reading at offset %lld failed: %s", s->file->path,
                  (long long)s->offset, err_text(e));
    }
    plog_index_close(&s->index);
    plog_file_drop(&s->file);
    return e ? KERR_KAFKA_STORAGE_ERROR : KERR_NONE;
}

int16_t plog_find(struct plog *log, int64_t offset, int64_t limit, size_t max_bytes,
                  bool first_whole, struct plog_range *r)
{
    int16_t error;
    int64_t next = offset;
    *r = (struct plog_range){.fd = -1};
    do {
        struct plog_seek s;
        error = plog_seek_begin(log, next, limit, &s);
        error = error ? error : plog_seek_end(&s, max_bytes, first_whole, r, &next);
    } while (next >= 0 && !error);
    return error;
}

enum err plog_range_read(const struct plog_range *r, uint8_t *p, size_t *got)
{
    *got = 0;
    if (r->n == 0) {
        return ERR_OK;
    }
    size_t n;
    enum err e = r->file->env->ops->file_read(r->file->env, r->fd, r->at, p, r->n, &n);
    struct slice in = slice_of(p, e ? 0 : n);
    struct kbatch b;
    while (in.n && kbatch_next(&in, &b) == ERR_OK) {
        *got += b.bytes.n;
    }
    return e;
}

enum err plog_range_warm(const struct plog_range *r)
{
    return r->n ? r->file->env->ops->file_warm(r->file->env, r->fd, r->at, r->n) : ERR_OK;
}

void plog_range_free(struct plog_range *r)
{
    plog_file_drop(&r->file);
    *r = (struct plog_range){.fd = -1};
}

bool plog_range_try_free(struct plog_range *r)
{
    return !r->file || plog_file_try_drop(&r->file);
}

// Kafka: LocalLog.collectAbortedTransactions.
enum err plog_each_aborted(struct plog *log, int64_t from, int64_t to,
                           void (*each)(void *ctx, int64_t producer_id, int64_t first_offset),
                           void *ctx)
{
    struct plog_aborted_list l = {0};
    enum err e = ERR_OK;
    bool all = false; // those behind begin at `to` or later
    for (size_t i = segment_of(log, from); i < log->segments_n && !e && !all; i++) {
        l.n = 0;
        e = plog_txnindex_load(log->env, log->path, log->segments[i].base, &l);
        for (size_t j = 0; i + 1 == log->segments_n && j < log->unlisted.n; j++) {
            plog_aborted_add(&l, log->unlisted.v[j]);
        }
        for (size_t j = 0; j < l.n && !all; j++) {
            const struct plog_aborted *a = &l.v[j];
            if (a->last >= from && a->first < to) {
                each(ctx, a->producer_id, a->first);
            }
            all = a->stable >= to;
        }
    }
    mem_free(l.v);
    if (e) {
        (void)failed(log, e, from);
    }
    return e;
}

// ---- timestamps

// The first record of the batch, from offset `from` on, that is not older than ms; false: there is
// none, for the batch's greatest timestamp may belong to a record that is deleted.
static bool find_record(const struct kbatch *b, int64_t ms, int64_t from, struct plog_spot *spot)
{
    *spot = (struct plog_spot){b->base_offset > from ? b->base_offset : from, b->max_timestamp,
                               b->leader_epoch};
    struct buf memory = {0};
    struct slice records;
    if (b->magic != KBATCH_MAGIC || (b->attributes & KBATCH_APPEND_TIME) ||
        plog_records_of(b, &memory, &records)) {
        buf_fini(&memory);
        return true; // the batch as a whole is all that is known
    }
    struct kin in = kin_of(records);
    bool found = false;
    for (int32_t i = 0; i < b->count && !found && !in.err; i++) {
        struct krecord r;
        krecord_next(&in, &r);
        int64_t offset = krecord_offset(b, &r);
        found = !in.err && krecord_time(b, &r) >= ms && offset >= from;
        if (found) {
            spot->offset = offset;
            spot->timestamp_ms = krecord_time(b, &r);
        }
    }
    buf_fini(&memory);
    *spot = found ? *spot : (struct plog_spot){-1, -1, -1};
    return found;
}

static enum err find_in_segment(struct plog *log, struct plog_segment *s, int64_t ms,
                                struct plog_spot *spot)
{
    struct plog_file *f;
    enum err e = plog_segment_file(s, log->env, log->path, &f);
    if (e) {
        return e;
    }
    uint64_t at;
    e = plog_segment_find_time(s, f, log->path, ms, &at);
    struct plog_walk w;
    struct kbatch b;
    plog_walk_init(&w, f, at, s->size, true);
    while (!e && !(e = plog_walk_look(&w, false, &b))) {
        if (b.max_timestamp >= ms && kbatch_last_offset(&b) >= log->start) {
            e = plog_walk_look(&w, true, &b);
            if (e || find_record(&b, ms, log->start, spot)) {
                break;
            }
        }
        plog_walk_skip(&w, &b);
    }
    plog_walk_fini(&w);
    plog_file_drop(&f);
    return e;
}

// ms < 0: the greatest timestamp there is.
static enum err find_time(struct plog *log, int64_t ms, struct plog_spot *spot)
{
    enum err e = ERR_OK;
    size_t best = log->segments_n;
    int64_t most = -1;
    for (size_t i = 0; i < log->segments_n && !e; i++) {
        struct plog_segment *s = &log->segments[i];
        e = plog_segment_latest(s, log->env, log->path);
        if (ms >= 0 && s->latest.ms >= ms && plog_segment_end(log, i) > log->start) {
            e = e ? e : find_in_segment(log, s, ms, spot);
            if (e != ERR_NOTFOUND) {
                return e;
            }
            e = ERR_OK;
        } else if (s->latest.ms > most) {
            most = s->latest.ms;
            best = i;
        }
    }
    if (e || ms >= 0 || best == log->segments_n) {
        return e;
    }
    e = find_in_segment(log, &log->segments[best], most, spot);
    return e == ERR_NOTFOUND ? ERR_OK : e;
}

int16_t plog_find_time(struct plog *log, int64_t timestamp_ms, int64_t limit, struct plog_spot *s)
{
    *s = (struct plog_spot){-1, -1, -1};
    if (timestamp_ms == PLOG_LATEST || timestamp_ms == PLOG_EARLIEST) {
        s->offset = timestamp_ms == PLOG_LATEST ? limit : log->start;
        s->leader_epoch = plog_epochs_at(&log->epochs, s->offset);
        return KERR_NONE;
    }
    if (timestamp_ms < 0 && timestamp_ms != PLOG_MAX_TIMESTAMP) {
        return KERR_UNSUPPORTED_VERSION;
    }
    enum err e = find_time(log, timestamp_ms, s);
    if (e) {
        return failed(log, e, log->start);
    }
    if (s->offset >= limit) {
        *s = (struct plog_spot){-1, -1, -1};
    }
    return KERR_NONE;
}

struct plog_epoch_end plog_epoch_end(const struct plog *log, int32_t epoch)
{
    struct plog_epoch end = plog_epochs_end(&log->epochs, epoch, log->end);
    return (struct plog_epoch_end){end.epoch, end.start};
}

void plog_copy_epochs(const struct plog *log, struct plog_epochs *to)
{
    mem_grow((void **)&to->v, &to->cap, log->epochs.n, sizeof(*to->v));
    for (to->n = 0; to->n < log->epochs.n; to->n++) {
        to->v[to->n] = log->epochs.v[to->n];
    }
}

void plog_begin_epoch(struct plog *log, int32_t epoch)
{
    if (epoch > plog_epochs_latest(&log->epochs)) {
        plog_epochs_assign(&log->epochs, epoch, log->end);
    }
}
