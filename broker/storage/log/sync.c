// SPDX-License-Identifier: Apache-2.0
//
// Syncs a log concurrently with its other calls. plog_sync_begin() lists the files to sync; a file
// that is removed before its turn is skipped. A sync first deletes the expired segments.
#include "base/mem.h"
#include "broker/storage/log/expired.h"
#include "broker/storage/log/log.h"
#include "broker/storage/log/start.h"

struct plog_sync {
    struct plog *log;
    char *path;
    int64_t upto; // offset below which all is durable afterwards
    struct old {
        int64_t base;
        struct plog_file *file; // NULL: to be opened
    } *old;                     // segments that have ended since the recovery point
    size_t old_n;
    int64_t base; // of the active segment
    int64_t first_base;
    struct plog_file *active; // NULL: it only deletes
    int64_t mark;             // that it makes durable; 0: none
    int64_t kept_mark;        // that should be there; 0: none
    struct buf epochs;
    bool deletes, write_epochs, sync_dir, closing, has_mark, lacks_mark, has_rolled;
    enum err err;
    bool is_durable; // the records are, whatever has failed afterwards
    bool broken;     // an fsync has failed, so the content of the disk is unknown
};

struct plog_sync *plog_sync_begin_deletion(struct plog *log)
{
    must(!log->sync);
    struct plog_sync *s = log->sync = mem_zalloc(sizeof(*s));
    s->log = log;
    s->deletes = log->expired.is_taken = log->expired.n > 0;
    return s;
}

struct plog_sync *plog_sync_begin(struct plog *log)
{
    must(!log->sync);
    if (!plog_needs_sync(log)) {
        return NULL;
    }
    struct plog_sync *s = plog_sync_begin_deletion(log);
    s->path = mem_strdup(log->path);
    s->upto = log->end;
    s->active = plog_file_ref(plog_active(log)->file);
    s->base = plog_active(log)->base;
    s->first_base = plog_first_base(log);
    s->has_rolled = log->rolled;
    log->mark.covered = log->end;
    if (plog_needs_mark(log)) {
        s->mark = log->mark.number ? log->mark.number : plog_mark_choose(log->dir);
        log->names_changed = true;
    } else if (log->mark.has_entries) {
        s->kept_mark = log->mark.number;
    }
    s->old = mem_alloc(log->segments_n * sizeof(*s->old));
    for (size_t i = 0; i + 1 < log->segments_n; i++) {
        const struct plog_segment *g = &log->segments[i];
        if (g->written || plog_segment_end(log, i) > log->recovery_point) {
            struct plog_file *f = g->written ? plog_file_ref(g->written) : NULL;
            s->old[s->old_n++] = (struct old){g->base, f};
        }
    }
    s->write_epochs = log->epochs.dirty;
    if (s->write_epochs) {
        plog_epochs_fmt(&log->epochs, &s->epochs);
    }
    s->sync_dir = log->names_changed;
    s->closing = log->closing;
    log->epochs.dirty = log->names_changed = false;
    return s;
}

static enum err sync_kind(const struct plog_sync *s, int64_t offset, enum plog_kind kind)
{
    return plog_name_sync(s->log->env, s->path, offset, kind);
}

static enum err sync_file(const struct plog_sync *s, struct plog_file *f)
{
    return s->log->env->ops->file_sync(s->log->env, f->fd);
}

static enum err sync_old(const struct plog_sync *s, const struct old *o)
{
    enum err e = o->file ? sync_file(s, o->file) : sync_kind(s, o->base, PLOG_KIND_LOG);
    for (int kind = PLOG_KIND_INDEX; kind < PLOG_KINDS && !e; kind++) {
        e = sync_kind(s, o->base, (enum plog_kind)kind);
    }
    return e;
}

// Without a mark the log goes on, but cannot use the journal.
static void make_mark(struct plog_sync *s)
{
    struct env *env = s->log->env;
    struct plog_name mark = plog_mark_name(s->mark);
    char name[PLOG_NAME_MAX];
    plog_name_fmt(name, mark.offset, mark.kind, mark.stage);
    s->has_mark = !plog_small_write(env, s->path, name, SLICE_LIT("")) &&
                  !plog_small_sync(env, s->path, name);
}

// Its name tempts those who clean a disk up, and without it all further entries would be void.
static bool lacks_mark(const struct plog_sync *s)
{
    struct plog_name mark = plog_mark_name(s->kept_mark);
    char name[PLOG_NAME_MAX];
    plog_name_fmt(name, mark.offset, mark.kind, mark.stage);
    return plog_small_find(s->log->env, s->path, name) == ERR_NOTFOUND;
}

void plog_sync_run(struct plog_sync *s)
{
    struct env *env = s->log->env;
    enum err e = s->deletes ? plog_expired_delete(s->log) : ERR_OK;
    if (!s->active) {
        s->broken = e && e != ERR_NOFILES && e != ERR_NOSPACE; // retention retries after these
        s->err = e;
        return;
    }
    for (size_t i = 0; i < s->old_n && !e; i++) {
        e = sync_old(s, &s->old[i]);
    }
    e = e ? e : sync_file(s, s->active);
    if (!e && s->sync_dir) { // a write to any of these sets names_changed
        e = sync_kind(s, s->base, PLOG_KIND_TXNINDEX);
        e = e ? e : sync_kind(s, s->base, PLOG_KIND_SNAPSHOT);
        e = e || s->first_base == s->base ? e : plog_start_sync_mark(env, s->path, s->first_base);
        e = e || !s->has_rolled ? e : plog_small_sync(env, s->path, PLOG_ROLLED_FILE);
    }
    if (!e && s->closing) { // zeros at the end of a time index would make Kafka delete the segment
        e = sync_kind(s, s->base, PLOG_KIND_INDEX);
        e = e ? e : sync_kind(s, s->base, PLOG_KIND_TIMEINDEX);
        e = e ? e : sync_kind(s, s->upto, PLOG_KIND_SNAPSHOT);
    }
    if (!e && s->mark) {
        make_mark(s);
    }
    if (!e && s->sync_dir) {
        e = s->log->env->ops->sync_dir(s->log->env, s->path);
    }
    s->lacks_mark = !e && s->kept_mark && lacks_mark(s);
    s->is_durable = !e;
    s->broken = e && e != ERR_NOFILES;
    if (!e && s->write_epochs) {
        e = plog_small_replace(s->log->env, s->path, PLOG_EPOCHS_FILE, buf_slice(&s->epochs));
    }
    s->err = e;
}

bool plog_sync_lacks_files(const struct plog_sync *s)
{
    return s->active && !s->is_durable && !s->broken;
}

enum err plog_sync_end(struct plog_sync **sp)
{
    struct plog_sync *s = *sp;
    struct plog *log = s->log;
    *sp = log->sync = NULL;
    // Another sync of the same file may have got the error that this one should have got.
    enum err e = log->failed ? ERR_IO : s->err;
    log->expired.is_taken = false;
    if (s->deletes && !s->err) {
        plog_expired_forget(log);
    }
    if (s->mark && (!log->mark.number || log->mark.number == s->mark)) {
        log->mark.number = s->mark; // the file may exist even after a failure
        log->mark.is_durable = s->has_mark && s->is_durable;
    }
    if (s->lacks_mark && log->mark.number == s->kept_mark) {
        log_warn(&log->env->log,
                 "%s: its file *.index.deleted was removed, and is made again. The journal cannot "
                 "restore records without it",
                 log->path);
        log->mark.is_durable = false;
    }
    if (!e && s->active) {
        for (size_t i = 0; i + 1 < log->segments_n && plog_segment_end(log, i) <= s->upto; i++) {
            plog_file_drop(&log->segments[i].written);
        }
        log->recovery_point = s->upto > log->recovery_point ? s->upto : log->recovery_point;
        plog_publish(log);
    } else if (s->broken) {
        plog_fail(log, e, s->active ? "a sync" : "a deletion");
    } else if (s->active) {
        log->epochs.dirty = true;
        log->names_changed |= s->sync_dir && !s->is_durable;
        log->mark.covered = s->is_durable ? log->mark.covered : 0;
    }
    for (size_t i = 0; i < s->old_n; i++) {
        plog_file_drop(&s->old[i].file);
    }
    plog_file_drop(&s->active);
    buf_fini(&s->epochs);
    mem_free(s->old);
    mem_free(s->path);
    mem_free(s);
    return e;
}

void plog_sync_limit(struct plog *log, int64_t end)
{
    if (log->sync && log->sync->upto > end) {
        log->sync->upto = end;
    }
}

enum err plog_flush(struct plog *log)
{
    struct plog_sync *s = plog_sync_begin(log);
    if (!s) {
        return log->failed ? ERR_IO : ERR_OK;
    }
    plog_sync_run(s);
    return plog_sync_end(&s);
}
