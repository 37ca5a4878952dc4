// SPDX-License-Identifier: Apache-2.0
#include "broker/storage/log/remove.h"

#include <inttypes.h>
#include <stdatomic.h>
#include <stdio.h>

#include "base/log_rate.h"
#include "broker/storage/log/aside.h"
#include "broker/storage/log/expired.h"
#include "broker/storage/log/folder.h"
#include "broker/storage/log/followed.h"
#include "broker/storage/log/salvage.h"
#include "broker/storage/log/swap.h"

enum {
    LINES_MAX = 1000, // of a directory between two checkpoints; further ones have the level DEBUG
    LINE_BYTES = 256
};

// ---- observing

struct kremoval plog_removal(const struct plog *log, enum kremoval_reason reason, int64_t offset)
{
    struct kremoval r = {.reason = reason, .leader_epoch = log->led_epoch, .offset = offset};
    memcpy(r.topic_id, log->topic_id, sizeof(r.topic_id));
    return r;
}

static struct kremoval_facts observe(const struct plog *log, const struct kremoval *r)
{
    const struct plog_conf *c = &log->conf;
    struct kremoval_facts f = {.led_epoch = log->led_epoch,
                               .last_epoch = plog_epochs_at(&log->epochs, log->end - 1),
                               .start = log->start,
                               .local_start = plog_local_start(log),
                               .high_watermark = log->high_watermark,
                               .end = log->end,
                               .synced_end = log->recovery_point,
                               .open_txn = plog_producers_open_txn(&log->producers),
                               .is_compacted = c->cleanup_compact,
                               .is_damaged = plog_next_damage(log, 0) >= 0,
                               .retention_ms = c->cleanup_delete ? c->retention_ms : -1,
                               .retention_bytes = c->cleanup_delete ? c->retention_bytes : -1,
                               .is_tiered = c->tiered,
                               .is_untiered = c->untiered,
                               .allows_unclean = c->allows_unclean,
                               .is_open = log->entry->is_open,
                               .saved_start = log->entry->offsets[PLOG_LOG_START],
                               .unsynced_from = -1};
    memcpy(f.topic_id, log->topic_id, sizeof(f.topic_id));
    if (!log->entry->is_open && !log->dir->was_clean) {
        f.unsynced_from = log->entry->offsets[PLOG_RECOVERY_POINT];
    }
    if (r->reason == KREMOVAL_RETENTION_BYTES) {
        for (size_t i = log->segments_n; i-- > 0 && log->segments[i].base >= r->offset;) {
            f.kept_bytes += (int64_t)log->segments[i].size;
        }
    }
    return f;
}

// ---- log lines

static const char *describe(char line[LINE_BYTES], const struct kremoval *r,
                            const struct kremoval_facts *f, enum kremoval_verdict verdict)
{
    static const char *const verbs[] = {[KREMOVAL_REFUSE] = "refuses to remove",
                                        [KREMOVAL_SET_ASIDE] = "sets aside",
                                        [KREMOVAL_DELETE] = "deletes"};
    struct kremoval_range range = kremoval_range_of(r, f);
    char what[80] = "all records";
    if (range.to < INT64_MAX) {
        snprintf(what, sizeof(what), "%soffsets %" PRId64 " to %" PRId64,
                 kremoval_part_of(r->reason) == KREMOVAL_SOME ? "some records of " : "", range.from,
                 range.to - 1);
    } else if (range.from > 0 || kremoval_part_of(r->reason) < KREMOVAL_FILES) {
        snprintf(what, sizeof(what), "offsets from %" PRId64 " on", range.from);
    }
    snprintf(line, LINE_BYTES, "%s %s%s (%s): %s%s", verbs[verdict],
             r->reason == KREMOVAL_REPAIRED ? "the damaged files of " : "", what,
             kremoval_name(r->reason),
             verdict == KREMOVAL_REFUSE ? "the proof is missing" : kremoval_why(r->reason),
             r->is_full ? ", and the disk is full" : "");
    return line;
}

static bool removes_nothing(const struct kremoval *r, const struct kremoval_facts *f)
{
    struct kremoval_range range = kremoval_range_of(r, f);
    return range.from >= range.to;
}

static bool is_retention(enum kremoval_reason reason)
{
    return reason == KREMOVAL_RETENTION_MS || reason == KREMOVAL_RETENTION_BYTES ||
           reason == KREMOVAL_REMOTE_RETENTION;
}

// Jobs cannot use log_some(), whose counters belong to the loop.
static void say_of(struct plog_dir *d, const char *topic, const char *path,
                   const struct kremoval *r, const struct kremoval_facts *f,
                   enum kremoval_verdict verdict)
{
    bool is_only_in_bucket = // and a truncation leaves the bucket as it is
        kremoval_part_of(r->reason) == KREMOVAL_TAIL && f->local_start >= f->end;
    if (removes_nothing(r, f) || is_only_in_bucket) {
        return;
    }
    char line[LINE_BYTES];
    enum log_level level = verdict == KREMOVAL_DELETE ? LOG_INFO : LOG_WARN;
    if (verdict != KREMOVAL_SET_ASIDE && d->removal_lines++ >= LINES_MAX) {
        level = LOG_DEBUG;
    }
    describe(line, r, f, verdict);
    if (!topic || level != LOG_INFO || !is_retention(r->reason)) {
        log_fmt(&d->env->log, level, "%s %s", path, line);
    } else if (r->reason == KREMOVAL_REMOTE_RETENTION) {
        plog_notify(d, PLOG_NOTICE_RETENTION, level, topic, "%s %s", path, line);
    } else { // The line ends with the key of the setting.
        plog_notify(d, PLOG_NOTICE_RETENTION, level, topic, "%s %s=%" PRId64, path, line,
                    r->reason == KREMOVAL_RETENTION_MS ? f->retention_ms : f->retention_bytes);
    }
}

static void say(struct plog_dir *d, const char *path, const struct kremoval *r,
                const struct kremoval_facts *f, enum kremoval_verdict verdict)
{
    say_of(d, NULL, path, r, f, verdict);
}

void plog_renew_removal_lines(struct plog_dir *d)
{
    int64_t lines = atomic_exchange(&d->removal_lines, 0);
    if (lines > LINES_MAX) {
        log_info(&d->env->log, "%s: %" PRId64 " more removals are logged only at the level DEBUG",
                 d->path, lines - LINES_MAX);
    }
}

// Whoever is refused tries again, so only the first refusal in a row is logged.
static enum err refuse(struct plog *log, const struct kremoval *r, const struct kremoval_facts *f)
{
    if (log->refused != r->reason) {
        say(log->dir, log->path, r, f, KREMOVAL_REFUSE);
    }
    log->refused = r->reason;
    return ERR_INVALID;
}

// ---- parts of a log

// The loss is durable before its evidence leaves the log. A follower that has tried a segment of a
// lost history has no local records, and has lost nothing.
static void note_divergence(struct plog *log, const struct kremoval *r,
                            const struct kremoval_facts *f)
{
    struct kremoval as_usual = *r;
    struct kremoval_range range = kremoval_range_of(r, f);
    as_usual.is_full = false;
    if (r->reason == KREMOVAL_DIVERGED && f->local_start < f->end &&
        kremoval_judge(&as_usual, f) == KREMOVAL_SET_ASIDE) {
        bool is_sure = range.from < f->high_watermark;
        plog_note_loss(
            log, (struct plog_loss){.cause = is_sure ? PLOG_LOSS_TRUNCATED : PLOG_LOSS_DIVERGED,
                                    .leader_epoch = r->leader_epoch,
                                    .from = range.from,
                                    .to = range.to,
                                    .ms = r->now_ms});
    }
}

// A user has given these records up, so their files must not count as a loss of committed ones.
static enum err set_cut_aside(struct plog *log, int64_t offset)
{
    int64_t committed = log->high_watermark;
    plog_set_high_watermark(log, offset < committed ? offset : committed);
    enum err e = plog_salvage_from(log, offset, false);
    if (e == ERR_NOSPACE && !log->failed) {
        plog_set_high_watermark(log, committed);
    }
    return e;
}

static enum err remove_tail(struct plog *log, const struct kremoval *r, bool keeps)
{
    if (r->reason == KREMOVAL_REFETCHING) {
        return plog_salvage_damaged(log, r->offset, r->bound);
    }
    if (keeps && r->reason == KREMOVAL_REVERSED) {
        return set_cut_aside(log, r->offset);
    }
    if (keeps) {
        bool is_given_up = r->reason == KREMOVAL_DIVERGED && log->conf.allows_unclean;
        log->has_unclean_copies |= is_given_up;
        return plog_salvage_from(log, r->offset, is_given_up);
    }
    (void)!plog_uncommit_from(log, r->offset); // a full disk must not prevent the truncation
    bool is_uncommitted = r->reason == KREMOVAL_DIVERGED && !r->is_full;
    return (is_uncommitted ? plog_truncate_uncommitted : plog_truncate)(log, r->offset);
}

static enum err act(struct plog *log, const struct kremoval *r, enum kremoval_verdict verdict)
{
    bool keeps = verdict == KREMOVAL_SET_ASIDE;
    switch (kremoval_part_of(r->reason)) {
    case KREMOVAL_HEAD:
        if (r->offset > log->end) {
            return plog_reset(log, r->offset);
        }
        must(r->offset <= log->start || plog_delete_records(log, r->offset) == KERR_NONE);
        return ERR_OK;
    case KREMOVAL_LOCAL_HEAD:
        return plog_offload_segments(log, plog_segment_of(log, r->offset));
    case KREMOVAL_TAIL:
        return remove_tail(log, r, keeps);
    case KREMOVAL_ALL: {
        enum err e = keeps ? plog_aside_segments(log, 0) : ERR_OK;
        return e ? e : plog_reset(log, r->offset);
    }
    default:
        must(kremoval_part_of(r->reason) == KREMOVAL_SEGMENTS);
        must(keeps);
        return plog_aside_segments(log, plog_segment_of(log, r->offset));
    }
}

static enum err try_removal(struct plog *log, const struct kremoval *r)
{
    struct kremoval_facts f = observe(log, r);
    enum kremoval_verdict verdict = kremoval_judge(r, &f);
    if (verdict == KREMOVAL_REFUSE) {
        return refuse(log, r, &f);
    }
    log->refused = KREMOVAL_NO_REASON;
    note_divergence(log, r, &f);
    enum err e = act(log, r, verdict);
    if (!e) {
        say_of(log->dir, log->entry->topic, log->path, r, &f, verdict);
    }
    if (!log->failed && log->entry->is_open) { // recovery checks the log when it is done
        plog_check(log);
    }
    return e;
}

enum err plog_remove(struct plog *log, const struct kremoval *r)
{
    enum err e = try_removal(log, r);
    if (e != ERR_NOSPACE || log->failed || r->reason != KREMOVAL_DIVERGED || r->is_full) {
        return e;
    }
    struct kremoval without_space = *r;
    without_space.is_full = true;
    e = try_removal(log, &without_space);
    return e == ERR_INVALID ? ERR_NOSPACE : e;
}

enum err plog_remove_to_refetch(struct plog *log, const struct kremoval *r)
{
    struct kremoval from_segment = *r;
    int64_t base = log->segments[plog_segment_of(log, r->offset)].base;
    from_segment.offset = base > plog_local_start(log) ? base : log->start;
    from_segment.bound = r->offset;
    log->refetches_to = log->high_watermark;
    return try_removal(log, &from_segment);
}

enum err plog_remove_compacted(struct plog *log, const struct kremoval *r,
                               const struct plog_swap *copy)
{
    must(r->offset == copy->base);
    must(r->bound == copy->end);
    struct kremoval_facts f = observe(log, r);
    if (kremoval_judge(r, &f) != KREMOVAL_DELETE) {
        return refuse(log, r, &f);
    }
    log->refused = KREMOVAL_NO_REASON;
    uint64_t bytes = log->old_bytes;
    enum err e = plog_swap_in(log, copy);
    if (e) {
        return plog_fail(log, e, "a compaction");
    }
    if (log->old_bytes != bytes) {
        say(log->dir, log->path, r, &f, KREMOVAL_DELETE);
    }
    plog_check(log);
    return ERR_OK;
}

enum err plog_remove_bytes(struct plog *log, struct plog_segment *s, uint64_t at, int64_t offset,
                           bool is_torn)
{
    struct kremoval r = plog_removal(log, KREMOVAL_DAMAGED_END, offset);
    struct kremoval_facts f = observe(log, &r);
    enum err e = ERR_OK;
    f.is_torn = is_torn;
    if (kremoval_judge(&r, &f) != KREMOVAL_DELETE) {
        e = plog_aside_tail(log, s, at, PLOG_ASIDE);
        r.is_full = e == ERR_NOSPACE;
    }
    enum kremoval_verdict verdict = kremoval_judge(&r, &f);
    if (e && !(r.is_full && verdict == KREMOVAL_DELETE)) {
        return e;
    }
    say(log->dir, log->path, &r, &f, verdict);
    return plog_cut_tail(s, at);
}

enum err plog_remove_damaged(struct plog *log, const struct plog_swap *copy,
                             const struct kremoval *r, int64_t intact_bytes)
{
    struct kremoval_facts f = observe(log, r);
    f.start = copy->base;
    f.end = plog_segment_end(log, plog_segment_of(log, copy->base));
    f.kept_bytes = intact_bytes;
    if (kremoval_judge(r, &f) != KREMOVAL_DELETE) {
        return refuse(log, r, &f);
    }
    enum err e = plog_swap_in(log, copy);
    log->cuts++;
    if (e) {
        return plog_fail(log, e, "a repair");
    }
    say(log->dir, log->path, r, &f, KREMOVAL_DELETE);
    plog_check(log);
    return ERR_OK;
}

// ---- files and folders

void plog_find_unclean_copies(struct plog *log, const struct plog_listing *files)
{
    size_t at = 0;
    for (const char *name; (name = plog_listing_next_other(files, &at));) {
        log->has_unclean_copies |= plog_is_unclean_copy(name);
    }
}

static void collect_copy(void *names, const char *name, uint64_t size)
{
    (void)size;
    if (plog_is_unclean_copy(name)) {
        buf_put(names, name, strlen(name) + 1);
    }
}

// Returns whether the file is gone.
static bool remove_copy(struct plog *log, const char *name, struct kremoval *r)
{
    char path[PLOG_PATH_MAX];
    struct plog_file *file = NULL;
    struct wall written = {0};
    plog_path(path, log->path, name, "");
    enum err e = plog_file_open(log->env, path, ENV_OPEN_READ, &file);
    e = e ? e : log->env->ops->file_time(log->env, file->fd, &written);
    plog_file_drop(&file);
    struct kremoval_facts f = observe(log, r);
    f.start = 0;
    f.end = INT64_MAX;
    r->newest_ms = written.ms;
    if (e || kremoval_judge(r, &f) != KREMOVAL_DELETE ||
        plog_small_remove(log->env, log->path, name)) {
        return false;
    }
    say(log->dir, path, r, &f, KREMOVAL_DELETE);
    return true;
}

void plog_remove_unclean_copies(struct plog *log, struct wall now, bool is_full)
{
    if (!log->has_unclean_copies) {
        return;
    }
    struct kremoval r = plog_removal(log, KREMOVAL_UNCLEAN_COPY, 0);
    struct buf names = {0};
    r.now_ms = now.ms;
    r.is_full = is_full;
    bool has_any = log->env->ops->list(log->env, log->path, collect_copy, &names) != ERR_OK;
    const char *all = (const char *)names.p;
    for (size_t at = 0; at < names.n; at += strlen(all + at) + 1) {
        has_any |= !remove_copy(log, all + at, &r);
    }
    log->has_unclean_copies = has_any;
    buf_fini(&names);
}

enum err plog_remove_refetched(struct plog *log, const struct kremoval *r)
{
    struct kremoval complete = *r;
    struct kremoval_facts f = observe(log, r);
    char files[PLOG_PATH_MAX];
    snprintf(files, sizeof(files), "%s/*.log" PLOG_ASIDE_DAMAGED "%" PRId64, log->path, r->offset);
    complete.bound = log->refetches_to;
    enum kremoval_verdict verdict = kremoval_judge(&complete, &f);
    f.start = 0;
    f.end = INT64_MAX;
    say(log->dir, files, r, &f, verdict);
    return verdict == KREMOVAL_DELETE ? plog_salvage_drop(log, r->offset) : ERR_INVALID;
}

enum kremoval_verdict plog_judge_move(struct plog_dir *d, const char *path,
                                      const struct kremoval *r, const struct kremoval_facts *f)
{
    enum kremoval_verdict verdict = kremoval_judge(r, f);
    say(d, path, r, f, verdict);
    return verdict;
}

static void note_moved(struct plog *log, const struct kremoval *r, const struct kremoval_facts *f)
{
    plog_note_loss(log, (struct plog_loss){.cause = PLOG_LOSS_MOVED,
                                           .leader_epoch = r->leader_epoch,
                                           .from = f->local_start,
                                           .to = f->end,
                                           .ms = r->now_ms});
}

// The loss is durable first. Nothing tells where the leader's log differs, so all records stay.
static enum err set_replica_aside(struct plog *log, const struct kremoval *r,
                                  const struct kremoval_facts *f)
{
    struct plog_id id = {.topic = slice_str(log->entry->topic), .partition = log->entry->partition};
    note_moved(log, r, f);
    enum err e = log->failed ? ERR_IO : plog_quiesce(log);
    e = e ? e : plog_aside_segments(log, 0);
    return e ? plog_fail(log, e, "setting it aside") : plog_keep_aside(log->dir, &id);
}

static struct kremoval_facts observe_replica(struct plog *log, const struct kremoval *r)
{
    struct kremoval_facts f = observe(log, r);
    if (r->lossy > f.last_epoch) {
        int32_t followed = plog_followed_epoch(log);
        f.last_epoch = followed > f.last_epoch ? followed : f.last_epoch;
    }
    return f;
}

enum err plog_keep_log(struct plog **log, const struct kremoval *r)
{
    struct kremoval_facts f = observe_replica(*log, r);
    if (r->reason == KREMOVAL_REASSIGNED &&
        memcmp(r->topic_id, f.topic_id, sizeof(f.topic_id)) == 0 &&
        kremoval_judge(r, &f) == KREMOVAL_SET_ASIDE) {
        note_moved(*log, r, &f);
    }
    return plog_close_as_stray(log);
}

enum err plog_remove_log(struct plog **log, const struct kremoval *r)
{
    struct kremoval_facts f = observe_replica(*log, r);
    enum kremoval_verdict verdict = kremoval_judge(r, &f);
    if (verdict == KREMOVAL_SET_ASIDE && set_replica_aside(*log, r, &f)) {
        verdict = KREMOVAL_REFUSE;
    }
    say((*log)->dir, (*log)->path, r, &f, verdict);
    return verdict == KREMOVAL_REFUSE ? plog_close_as_stray(log) : plog_delete(log);
}

enum err plog_remove_folder(struct plog_dir *d, const char *path, const uint8_t topic_id[16],
                            const struct kremoval *r)
{
    struct kremoval_facts f = {.led_epoch = -1, .end = INT64_MAX};
    memcpy(f.topic_id, topic_id, sizeof(f.topic_id));
    enum kremoval_verdict verdict = kremoval_judge(r, &f);
    say(d, path, r, &f, verdict);
    return verdict == KREMOVAL_DELETE ? plog_folder_remove(d, path) : ERR_INVALID;
}

enum err plog_remove_aside(struct plog_dir *d, const char *path)
{
    struct kremoval r = {.reason = KREMOVAL_ASIDE_REMOVED};
    struct kremoval_facts f = {
        .led_epoch = -1, .end = INT64_MAX, .is_aside = plog_is_aside(strrchr(path, '/') + 1)};
    enum kremoval_verdict verdict = kremoval_judge(&r, &f);
    enum err e = verdict == KREMOVAL_DELETE ? d->env->ops->unlink(d->env, path) : ERR_INVALID;
    if (e != ERR_NOTFOUND) {
        say(d, path, &r, &f, e ? KREMOVAL_REFUSE : verdict);
    }
    return e;
}

enum err plog_remove_empty_folder(struct plog_dir *d, const char *path)
{
    uint64_t bytes = 0;
    enum err e = plog_folder_add_bytes(d->env, path, &bytes);
    if (e && e != ERR_NOTFOUND) {
        return e;
    }
    return bytes ? ERR_INVALID : plog_folder_remove(d, path);
}

// ---- objects

bool kremoval_admit_objects(const struct logger *lg, struct slice topic, int32_t partition,
                            const struct kremoval *r, const struct kremoval_facts *f)
{
    char line[LINE_BYTES];
    enum kremoval_verdict verdict = kremoval_judge(r, f);
    enum log_level level = verdict == KREMOVAL_DELETE ? LOG_INFO : LOG_WARN;
    if (!removes_nothing(r, f)) {
        log_some(lg, level, verdict == KREMOVAL_DELETE ? LINES_MAX : LOG_MANY, verdict,
                 "the bucket's %.*s-%d %s", SLICE_ARG(topic), partition,
                 describe(line, r, f, verdict));
    }
    return verdict == KREMOVAL_DELETE;
}
