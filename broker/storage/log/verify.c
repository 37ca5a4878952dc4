// SPDX-License-Identifier: Apache-2.0
#include "broker/storage/log/verify.h"

#include <inttypes.h>

#include "broker/storage/log/aside.h"
#include "broker/storage/log/remove.h"
#include "broker/storage/log/txnindex.h"

// ---- missing records

// Retention may have been interrupted while it removed such a segment.
static bool is_below_start(const struct plog *log, size_t i)
{
    return plog_segment_end(log, i) <= log->entry->offsets[PLOG_LOG_START];
}

bool plog_gap_is_explained(const struct plog *log, size_t i, int64_t next)
{
    int64_t to = plog_segment_end(log, i);
    return next == to || is_below_start(log, i) || to <= log->entry->offsets[PLOG_FIRST_DIRTY] ||
           to - log->segments[i].base > INT32_MAX; // a follower has met a wide gap, and has rolled
}

void plog_report_hole(struct plog *log, size_t i, int64_t next)
{
    int64_t to = plog_segment_end(log, i);
    if (next < to && !is_below_start(log, i)) {
        log_error(&log->env->log,
                  "%s: offsets %" PRId64 " to %" PRId64
                  " are missing at the end of segment %" PRId64,
                  log->path, next, to - 1, log->segments[i].base);
        plog_note_damage(log, next, to);
        plog_holes_add(&log->holes, next, to);
    }
}

// In a compacted log only an index without its segment shows that a gap was not always there.
static void check_gap(struct plog *log, size_t i, int64_t next)
{
    if (log->segments[i].orphan >= next ||
        (!log->conf.cleanup_compact && !plog_gap_is_explained(log, i, next))) {
        plog_report_hole(log, i, next);
    }
}

enum err plog_keep_rebuilt(struct plog *log, size_t i, uint64_t good, int64_t next)
{
    struct plog_segment *s = &log->segments[i];
    enum err e = ERR_OK;
    if (good < s->size) {
        // A torn end stays in the file, so that the next start finds it again.
        bool torn = false;
        e = plog_tail_is_torn(s, good, &torn);
        log->old_bytes -= s->size - good;
        if (!e && !torn) {
            e = plog_remove_bytes(log, s, good, next, &torn);
        }
        s->size = good;
        plog_report_hole(log, i, next);
    } else {
        check_gap(log, i, next);
    }
    e = e ? e : plog_segment_write_indexes(s, log->env, log->path);
    // The next sync opens the segments above the recovery point itself; they may be very many.
    if (plog_segment_end(log, i) <= log->entry->offsets[PLOG_RECOVERY_POINT]) {
        s->written = plog_file_ref(s->file);
    }
    plog_segment_retire(s);
    log->cuts++;
    return e;
}

// ---- indexes of aborted transactions

// A segment has no transaction index if no transaction was aborted in it. So it is taken for lost
// only together with the offset index.
static bool lacks_aborts(const struct plog_segment *s)
{
    return s->aborts_damaged || !(s->found & (1u << PLOG_KIND_INDEX | 1u << PLOG_KIND_TXNINDEX));
}

static void note_marker(struct plog_producers *open, const struct kbatch *b, struct buf *entries)
{
    struct plog_marker m = plog_marker_of(b);
    int64_t first = m.is_marker ? plog_producers_end_txn(open, b, &m) : -1;
    if (m.aborted && first >= 0) {
        int64_t oldest = plog_producers_open_txn(open);
        struct plog_aborted a = {b->producer_id, first, b->base_offset,
                                 oldest >= 0 ? oldest : b->base_offset + 1};
        plog_txnindex_encode(entries, &a);
    }
}

static enum err find_aborts(struct plog *log, const struct plog_segment *s,
                            struct plog_producers *open, struct buf *entries)
{
    struct plog_file *f;
    enum err e = plog_segment_file(s, log->env, log->path, &f);
    if (e) {
        return e;
    }
    struct plog_walk w;
    struct kbatch b;
    plog_walk_init(&w, f, 0, s->size, false);
    for (; !(e = plog_walk_peek(&w, false, &b)); plog_walk_skip(&w, &b)) {
        if (b.attributes & KBATCH_CONTROL) {
            if ((e = plog_walk_peek(&w, true, &b))) {
                break;
            }
            note_marker(open, &b, entries);
        } else if (b.attributes & KBATCH_TRANSACTIONAL) {
            plog_producers_note(open, &b);
        }
    }
    plog_walk_fini(&w);
    plog_file_drop(&f);
    return e == ERR_NOTFOUND || plog_walk_is_damage(e) ? ERR_OK : e;
}

// A transaction may begin in any earlier segment, so the log is read from its start. The files are
// durable before the offset indexes come back, whose absence would cause this again.
static enum err rebuild_txnindexes(struct plog *log, size_t n)
{
    while (n && (!lacks_aborts(&log->segments[n - 1]) || is_below_start(log, n - 1))) {
        n--;
    }
    struct plog_producers open = {0};
    struct buf entries = {0};
    enum err e = ERR_OK;
    for (size_t i = 0; i < n && !e; i++) {
        const struct plog_segment *s = &log->segments[i];
        buf_clear(&entries);
        e = find_aborts(log, s, &open, &entries);
        if (!e && lacks_aborts(s) && (entries.n || s->aborts_damaged)) {
            char name[PLOG_NAME_MAX];
            plog_name_fmt(name, s->base, PLOG_KIND_TXNINDEX, PLOG_STAGE_LIVE);
            e = plog_small_replace(log->env, log->path, name, buf_slice(&entries));
        }
    }
    buf_fini(&entries);
    plog_producers_fini(&open);
    return e;
}

// ---- segments

// Bounds the files that stay open until they are synced: a whole log may have lost its indexes.
static enum err sync_rebuilt(struct plog *log, struct plog_segment *s)
{
    plog_file_drop(&s->written);
    enum err e = ERR_OK;
    for (int kind = PLOG_KIND_INDEX; kind <= PLOG_KIND_TIMEINDEX && !e; kind++) {
        e = plog_name_sync(log->env, log->path, s->base, (enum plog_kind)kind);
    }
    return e;
}

static enum err verify(struct plog *log, size_t i)
{
    struct plog_segment *s = &log->segments[i];
    const unsigned both = 1u << PLOG_KIND_INDEX | 1u << PLOG_KIND_TIMEINDEX;
    struct plog_tail t;
    enum err e = (s->found & both) == both
                     ? plog_segment_tail(s, log->env, log->path, plog_segment_end(log, i), &t)
                     : ERR_CORRUPT;
    // A later epoch than all that are known: the file of epochs is lost, or is out of date.
    if (!e && t.leader_epoch <= plog_epochs_latest(&log->epochs)) {
        s->latest = t.latest;
        check_gap(log, i, t.next);
        return ERR_OK;
    }
    if (e && !plog_walk_is_damage(e)) {
        return e;
    }
    uint64_t size = s->size, good = 0;
    int64_t next = s->base;
    e = plog_segment_open(s, log->env, log->path, false);
    e = e ? e : plog_rebuild(log, s, INT64_MAX, &good, &next);
    if (e && !plog_walk_is_damage(e)) {
        return e;
    }
    s->size = size;
    e = plog_keep_rebuilt(log, i, good, next);
    return e ? e : sync_rebuilt(log, s);
}

enum err plog_verify(struct plog *log, size_t n)
{
    must(n < log->segments_n);
    enum err e = rebuild_txnindexes(log, n);
    for (size_t i = 0; i < n && !e; i++) {
        e = verify(log, i);
    }
    return e;
}
