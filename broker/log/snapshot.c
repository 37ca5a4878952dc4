// SPDX-License-Identifier: Apache-2.0
//
// The files <offset>.snapshot hold the producers' state before that offset. One is written when a
// segment begins and one at a clean stop. A start takes the latest and reads on from there, headers
// only. A torn one shows by its checksum; then an older one serves.
#include "broker/log/listing.h"
#include "broker/log/log.h"
#include "broker/log/txnindex.h"

static enum err write_at(struct plog *log, int64_t offset)
{
    struct buf b = {0};
    plog_producers_encode(&log->producers, &b);
    char name[PLOG_NAME_MAX];
    plog_name_fmt(name, offset, PLOG_KIND_SNAPSHOT, PLOG_STAGE_LIVE);
    enum err e = plog_small_write(log->env, log->path, name, buf_slice(&b));
    buf_fini(&b);
    log->names_changed = true;
    return e;
}

enum err plog_write_snapshot(struct plog *log)
{
    return write_at(log, log->end);
}

enum err plog_trim_snapshots(struct plog *log, int64_t above)
{
    struct plog_listing l = {0};
    enum err e = plog_listing_read(&l, log->env, log->path);
    for (size_t i = 0; i < l.n && !e; i++) {
        if (l.v[i].name.kind == PLOG_KIND_SNAPSHOT && l.v[i].name.offset > above) {
            e = plog_listed_remove(log->env, log->path, &l.v[i].name);
        }
    }
    plog_listing_fini(&l);
    return e;
}

static bool is_base(const struct plog *log, int64_t offset)
{
    for (size_t i = 0; i < log->segments_n; i++) {
        if (log->segments[i].base == offset) {
            return true;
        }
    }
    return false;
}

static enum err load_one(struct plog *log, const struct plog_name *n)
{
    char name[PLOG_NAME_MAX];
    plog_name_fmt(name, n->offset, n->kind, n->stage);
    struct buf b = {0};
    enum err e = plog_small_load(log->env, log->path, name, &b);
    e = e ? e : plog_producers_decode(&log->producers, buf_slice(&b));
    buf_fini(&b);
    return e;
}

// Loads the latest whole snapshot that is not above `limit`. *from: where to read on; unchanged if
// there is none. Removes those above, damaged ones, and older ones that do not belong to a segment.
static enum err load_latest(struct plog *log, int64_t limit, int64_t *from)
{
    struct plog_listing l = {0};
    enum err e = plog_listing_read(&l, log->env, log->path);
    bool found = false;
    for (size_t i = l.n; i-- > 0 && !e;) {
        const struct plog_name *n = &l.v[i].name;
        if (n->kind != PLOG_KIND_SNAPSHOT || n->stage != PLOG_STAGE_LIVE) {
            continue;
        }
        bool keep = n->offset <= limit;
        if (keep && !found) {
            e = load_one(log, n);
            found = !e;
            *from = found ? n->offset : *from;
            keep = found;
            e = e == ERR_CORRUPT || e == ERR_LIMIT ? ERR_OK : e;
        } else if (keep) {
            keep = is_base(log, n->offset);
        }
        if (!keep && !e) {
            e = plog_listed_remove(log->env, log->path, n);
        }
    }
    plog_listing_fini(&l);
    return e;
}

static enum err replay_batch(struct plog *log, struct plog_walk *w, int64_t base, int64_t rebuilt)
{
    struct kbatch b;
    enum err e = plog_walk_look(w, false, &b);
    if (e) {
        return e;
    }
    if (b.attributes & KBATCH_CONTROL) {
        e = plog_walk_look(w, true, &b);
        if (!e) {
            plog_txn_end(log, &b, base < rebuilt);
        }
    } else {
        plog_producers_note(&log->producers, &b);
    }
    plog_walk_skip(w, &b);
    return e;
}

static enum err replay(struct plog *log, size_t i, int64_t from, int64_t rebuilt)
{
    struct plog_segment *s = &log->segments[i];
    enum err e = ERR_OK;
    if (s->base >= rebuilt) {
        struct plog_name n = {s->base, PLOG_KIND_TXNINDEX, PLOG_STAGE_LIVE};
        e = plog_listed_remove(log->env, log->path, &n);
        e = e || s->base <= from ? e : write_at(log, s->base);
    }
    struct plog_file *f;
    e = e ? e : plog_segment_file(s, log->env, log->path, &f);
    if (e) {
        return e;
    }
    uint64_t at;
    struct kbatch b;
    e = plog_segment_find(s, f, log->path, from, &at, &b);
    if (!e) {
        struct plog_walk w;
        plog_walk_init(&w, f, at, s->size, false);
        while (!e) {
            e = replay_batch(log, &w, s->base, rebuilt);
        }
        plog_walk_fini(&w);
    }
    plog_file_drop(&f);
    e = e == ERR_NOTFOUND ? plog_txnindex_write(log, s->base) : e;
    return e == ERR_NOSPACE && log->unlisted.n && s == plog_active(log) ? ERR_OK : e;
}

enum err plog_load_producers(struct plog *log, int64_t rebuilt, struct wall now)
{
    plog_producers_clear(&log->producers);
    log->unlisted.n = 0;
    // Without a snapshot only what is read anyway is worth reading: a log may be large, and
    // producers that wrote long ago do not repeat a batch.
    int64_t from = rebuilt < plog_active(log)->base ? rebuilt : plog_active(log)->base;
    enum err e = load_latest(log, rebuilt < log->end ? rebuilt : log->end, &from);
    for (size_t i = 0; i < log->segments_n && !e; i++) {
        // An empty segment may have the index of aborted transactions from before it was cut.
        if (plog_segment_end(log, i) > from || log->segments[i].base >= rebuilt) {
            e = replay(log, i, from, rebuilt);
        }
    }
    plog_producers_expire(&log->producers, now.ms, log->conf.producer_expiration_ms);
    return e;
}
