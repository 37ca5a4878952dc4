// SPDX-License-Identifier: Apache-2.0
//
// What removes records: truncation at the end, whole segments at either side.
#include "broker/log/log.h"

static enum err remove_file(struct plog *log, int64_t offset, enum plog_kind kind)
{
    char name[PLOG_NAME_MAX];
    plog_name_fmt(name, offset, kind, PLOG_STAGE_LIVE);
    return plog_small_remove(log->env, log->path, name);
}

// First the .log file, durably: what is left without it is removed by the next start.
static enum err remove_one(struct plog *log, size_t i)
{
    struct plog_segment s = log->segments[i];
    enum err e = remove_file(log, s.base, PLOG_KIND_LOG);
    e = e ? e : log->env->ops->sync_dir(log->env, log->path);
    if (e) {
        return e;
    }
    memmove(log->segments + i, log->segments + i + 1,
            (--log->segments_n - i) * sizeof(*log->segments));
    plog_segment_fini(&s);
    for (int kind = PLOG_KIND_INDEX; kind < PLOG_KINDS && !e; kind++) {
        e = remove_file(log, s.base, (enum plog_kind)kind);
    }
    return e;
}

enum err plog_remove_segments(struct plog *log, size_t from, size_t to)
{
    bool from_back = to == log->segments_n;
    // The names of newer segments first: the last one's is where the log goes on.
    enum err e = log->env->ops->sync_dir(log->env, log->path);
    for (size_t n = to - from; n > 0 && !e; n--) {
        e = remove_one(log, from_back ? from + n - 1 : from);
    }
    log->cuts++;
    log->old_bytes = 0;
    for (size_t i = 0; i + 1 < log->segments_n; i++) {
        log->old_bytes += log->segments[i].size;
    }
    return e;
}

// ---- truncation

static void clamp(struct plog *log, int64_t end)
{
    plog_forget_damage(log, end);
    log->end = end;
    log->start = log->start < end ? log->start : end;
    log->high_watermark = log->high_watermark < end ? log->high_watermark : end;
    log->recovery_point = log->recovery_point < end ? log->recovery_point : end;
    int64_t *compacted = &log->entry->fact[PLOG_FACT_COMPACTED];
    *compacted = *compacted < end ? *compacted : end;
    plog_sync_limit(log, end);
}

// Cuts the last segment before the first batch that reaches `offset`, and makes it active again.
static enum err cut_last(struct plog *log, int64_t offset)
{
    struct plog_segment *s = plog_active(log);
    struct env *env = log->env;
    enum err e = plog_segment_open(s, env, log->path, false);
    if (e) {
        return e;
    }
    uint64_t at;
    struct kbatch b;
    struct plog_walk w;
    plog_walk_init(&w, s->file, 0, s->size, false);
    while (!(e = plog_walk_look(&w, false, &b)) && kbatch_last_offset(&b) < offset) {
        plog_walk_skip(&w, &b);
    }
    at = w.at;
    plog_walk_fini(&w);
    if (e && e != ERR_NOTFOUND) {
        return e;
    }
    int64_t end = !e && b.base_offset < offset ? b.base_offset : offset;
    // A log that ends below the start it had is taken for one that lost its end.
    e = log->entry->fact[PLOG_FACT_START] > end ? plog_dir_set_start(log->dir, log->entry, end)
                                                : ERR_OK;
    // Durable before anything is appended: what was cut off could look like a part of the log.
    e = e ? e : env->ops->file_truncate(env, s->file->fd, at);
    e = e ? e : env->ops->file_sync(env, s->file->fd);
    if (e) {
        return e;
    }
    s->size = at;
    log->cuts++;
    clamp(log, end);
    plog_epochs_cut(&log->epochs, log->start, end);
    uint64_t good;
    int64_t next;
    return plog_rebuild(log, s, INT64_MAX, &good, &next);
}

enum err plog_truncate(struct plog *log, int64_t offset)
{
    if (log->failed) {
        return ERR_IO;
    }
    if (offset >= log->end) { // an epoch may have begun there, without a record
        plog_forget_damage(log, log->end);
        plog_epochs_cut(&log->epochs, log->start, log->end);
        return ERR_OK;
    }
    if (offset < plog_first_base(log)) {
        return plog_reset(log, offset);
    }
    enum err e = plog_dir_lower(log->dir, log->entry, offset);
    if (e) {
        return e;
    }
    size_t keep = log->segments_n;
    while (keep > 1 && log->segments[keep - 1].base >= offset) {
        keep--;
    }
    e = plog_remove_segments(log, keep, log->segments_n);
    e = e ? e : cut_last(log, offset);
    e = e ? e : plog_load_producers(log, plog_active(log)->base, (struct wall){0});
    return e ? plog_fail(log, e, "a truncation") : ERR_OK;
}

enum err plog_reset(struct plog *log, int64_t offset)
{
    if (log->failed) {
        return ERR_IO;
    }
    enum err e = plog_dir_lower(log->dir, log->entry, offset < log->end ? offset : log->end);
    // While there is no segment, the log start says where the log goes on.
    e = e ? e : plog_dir_set_start(log->dir, log->entry, offset);
    if (e == ERR_NOSPACE) {
        return e; // nothing has changed, and it may fit later
    }
    e = e ? e : plog_remove_segments(log, 0, log->segments_n);
    e = e ? e : plog_add_segment(log, offset);
    e = e ? e : log->env->ops->sync_dir(log->env, log->path);
    if (e) {
        return plog_fail(log, e, "a truncation");
    }
    plog_forget_damage(log, 0);
    clamp(log, offset);
    log->start = log->high_watermark = log->recovery_point = offset;
    plog_epochs_cut(&log->epochs, offset, offset);
    plog_producers_clear(&log->producers);
    log->unlisted.n = 0;
    e = plog_trim_snapshots(log, -1);
    return e ? plog_fail(log, e, "a truncation") : ERR_OK;
}

int16_t plog_delete_records(struct plog *log, int64_t offset)
{
    if (offset > log->high_watermark || offset < 0) {
        return KERR_OFFSET_OUT_OF_RANGE;
    }
    if (offset > log->start) {
        log->start = offset;
        plog_epochs_cut(&log->epochs, offset, log->end);
    }
    return KERR_NONE;
}

void plog_set_high_watermark(struct plog *log, int64_t offset)
{
    offset = offset > log->start ? offset : log->start;
    log->high_watermark = offset < log->end ? offset : log->end;
}
