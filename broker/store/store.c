// SPDX-License-Identifier: Apache-2.0
#include "broker/store/store.h"

#include "base/mem.h"
#include "broker/base/open_files.h"
#include "broker/log/incomplete.h"
#include "broker/log/settle.h"
#include "broker/store/store.h"

enum {
    MOVES_MAX = 4,  // in a job: each may sync some files
    SYNC_MS = 30000 // a start after a crash checks at most the records of so much time
};

// ---- tasks, on the lane

static int16_t error_of(enum err e)
{
    return e ? KERR_KAFKA_STORAGE_ERROR : KERR_NONE;
}

// A broker that was away, or whose disk had failed, may have missed the deletion of a topic.
static enum err open_existing(struct plog_dir *d, struct kwork *w, struct wall now)
{
    struct plog **log = &w->log->plog;
    enum err e = plog_open(d, &w->open.id, &w->open.conf, PLOG_OPEN_EXISTING, now, log);
    if (e != ERR_EXISTS) {
        return e;
    }
    e = plog_set_aside(d, &w->open.id);
    return e ? e : plog_open(d, &w->open.id, &w->open.conf, PLOG_OPEN_EXISTING, now, log);
}

static bool is_better_dir(const struct kstore *s, size_t i, size_t than)
{
    if (s->dirs_failed[i] || s->dirs_failed[than]) {
        return !s->dirs_failed[i];
    }
    return s->dirs_full[i] == s->dirs_full[than] ? s->dirs_used[i] < s->dirs_used[than]
                                                 : s->dirs_full[than];
}

// The directory that has the log, or else the sound one with space and the fewest logs.
static enum err open_log(struct kstore *s, struct kwork *w, struct wall now)
{
    struct kstore_log *l = w->log;
    enum err e = ERR_NOTFOUND;
    size_t best = 0;
    for (size_t i = 0; i < s->dirs_n && e == ERR_NOTFOUND; i++) {
        if (is_better_dir(s, i, best)) {
            best = i;
        }
        if (s->dirs_failed[i] && w->open.is_new) {
            continue;
        }
        e = open_existing(s->dirs[i], w, now);
        l->dir = i;
    }
    if (e == ERR_NOTFOUND) {
        l->dir = best;
        e = w->open.is_relied_on ? plog_mark_missing(s->dirs[best], &w->open.id) : ERR_OK;
        e = e ? e
              : plog_open(s->dirs[best], &w->open.id, &w->open.conf, PLOG_OPEN_OR_CREATE, now,
                          &l->plog);
    }
    return e;
}

static void do_open(struct kstore *s, struct kwork *w)
{
    struct kstore_log *l = w->log;
    int64_t most = kopen_files_logs_max(s->loop->files.max);
    if ((int64_t)s->logs_n >= most) {
        log_some(&s->env->log, LOG_ERROR, LOG_MANY, 0, "%.*s-%d stays offline: " KOPEN_FILES_TEXT,
                 SLICE_ARG(w->open.id.topic), w->open.id.partition, (long long)s->loop->files.max,
                 (long long)most);
        w->error = KERR_KAFKA_STORAGE_ERROR;
        w->open.no_space = true;
        return;
    }
    enum err e = open_log(s, w, s->now);
    w->error = error_of(e);
    w->open.no_space = e == ERR_NOSPACE;
    if (e) {
        log_error(&s->env->log, "%.*s-%d: cannot open the log: %s", SLICE_ARG(w->open.id.topic),
                  w->open.id.partition, err_text(e));
        return;
    }
    w->open.is_incomplete = plog_is_incomplete(l->plog, w->open.is_relied_on);
    s->dirs_used[l->dir]++;
    l->flush_messages = w->open.flush_messages;
    mem_grow((void **)&s->logs, &s->logs_cap, s->logs_n + 1, sizeof(*s->logs));
    l->place = s->logs_n++;
    s->logs[l->place] = l;
    if (w->epoch >= 0 && !w->open.is_incomplete) {
        plog_begin_epoch(l->plog, w->epoch);
    }
    if (l->flush_messages != INT64_MAX) {
        // After a crash of the process the last records may be in the page cache only. Nobody reads
        // them, and no producer hears that they are there, before they are durable.
        (void)!plog_flush(l->plog); // told by plog_state()
    }
}

static void remove_log(struct kstore *s, struct kstore_log *l)
{
    s->logs[l->place] = s->logs[--s->logs_n];
    s->logs[l->place]->place = l->place;
    s->dirs_used[l->dir]--;
}

// A log that was not opened, since the topic was to be deleted already when this broker started.
static void delete_unopened(struct kstore *s, struct kwork *w)
{
    enum err e = ERR_OK;
    memset(w->open.id.topic_id, 0, sizeof(w->open.id.topic_id)); // whichever it is
    for (size_t i = 0; i < s->dirs_n; i++) {
        struct plog *log;
        enum err one =
            plog_open(s->dirs[i], &w->open.id, &w->open.conf, PLOG_OPEN_EXISTING, s->now, &log);
        one = one ? one : plog_delete(&log);
        e = one && one != ERR_NOTFOUND ? one : e;
    }
    w->error = error_of(e);
}

static void do_close(struct kstore *s, struct kwork *w, bool delete)
{
    struct kstore_log *l = w->log;
    if (!l->plog && delete) {
        delete_unopened(s, w);
    }
    if (l->plog) {
        remove_log(s, l);
        w->error = error_of(delete ? plog_delete(&l->plog) : plog_close(&l->plog, true));
    }
}

// Appends in a row are made in two steps, so that batches for the same log share a write.
static void begin_appends(struct kstore *s, struct ktask *t)
{
    plog_validator_begin_request(s->validator);
    for (int32_t i = 0; i < t->work_n; i++) {
        struct kwork *w = &t->work[i];
        struct plog *log = w->log->plog;
        if (log) {
            w->state.end = plog_append_later(log, s->validator, w->append.batch, w->append.n,
                                             w->epoch, w->append.continues, s->now, &w->append.out);
        } else {
            w->error = KERR_KAFKA_STORAGE_ERROR;
        }
    }
}

static void end_appends(struct ktask *t)
{
    for (int32_t i = 0; i < t->work_n; i++) {
        struct kwork *w = &t->work[i];
        struct kstore_log *l = w->log;
        int64_t end = w->state.end;
        if (!l->plog) {
            continue;
        }
        plog_append_end(l->plog);
        w->error = w->append.out.error;
        w->state = plog_state(l->plog);
        w->state.end =
            w->state.end < end ? w->state.end : end; // without the batches behind this one
        if (!w->error && !w->append.out.duplicate) {
            l->unsynced += w->append.out.last_offset - w->append.out.base_offset + 1;
        }
    }
}

static void run_work(struct kstore *s, struct ktask *t, struct kwork *w)
{
    struct kstore_log *l = w->log;
    if (!l->plog && t->op != KTASK_OPEN && t->op != KTASK_DELETE) {
        w->error = KERR_KAFKA_STORAGE_ERROR;
        return;
    }
    switch (t->op) {
    case KTASK_OPEN:
        do_open(s, w);
        break;
    case KTASK_CONFIGURE:
        plog_configure(l->plog, &w->open.conf);
        l->flush_messages = w->open.flush_messages;
        if (w->epoch > plog_state(l->plog).leader_epoch) {
            plog_begin_epoch(l->plog, w->epoch);
        }
        break;
    case KTASK_CLOSE:
    case KTASK_DELETE:
        do_close(s, w, t->op == KTASK_DELETE);
        break;
    case KTASK_FIND_TIME:
        w->error = plog_find_time(l->plog, w->time.wanted, w->time.limit, &w->time.out);
        break;
    case KTASK_FIND_EPOCH:
        w->epoch_end.out = plog_epoch_end(l->plog, w->epoch_end.wanted);
        break;
    case KTASK_LIST_PRODUCERS:
        w->senders.n = plog_list_producers(l->plog, &w->senders.v);
        break;
    case KTASK_DELETE_RECORDS:
        w->error = plog_delete_records(l->plog, w->delete_before);
        break;
    case KTASK_END_TXN:
        plog_end_txn(l->plog, &w->append.txn, w->epoch, s->now, &w->append.out);
        w->error = w->append.out.error;
        break;
    case KTASK_FOLLOW: {
        struct plog_appended out;
        int64_t before = plog_state(l->plog).end;
        plog_append_as_follower(l->plog, w->follow, s->now, &out);
        l->unsynced += plog_state(l->plog).end - before;
        w->error = out.error;
        break;
    }
    case KTASK_TRUNCATE:
        w->error =
            error_of(w->truncate > plog_state(l->plog).end ? plog_reset(l->plog, w->truncate)
                                                           : plog_truncate(l->plog, w->truncate));
        break;
    case KTASK_APPEND:
    case KTASK_READ:
    case KTASK_RUN:
    case KTASK_RETENTION:
    case KTASK_SYNC_BEGIN:
    case KTASK_SYNC_END:
    case KTASK_COMPACT_BEGIN:
    case KTASK_COMPACT_END:
        break;
    }
    if (l->plog) {
        w->state = plog_state(l->plog);
    }
}

static bool appends(const struct ktask *t)
{
    return t->op == KTASK_APPEND || t->op == KTASK_FOLLOW;
}

// Topics with flush.messages: their records are durable before the producer has its answer, and
// before a follower acknowledges them. All appends of a job to one partition share the sync.
static void flush_appended(struct ktask *t)
{
    for (int32_t i = 0; appends(t) && i < t->work_n; i++) {
        struct kstore_log *l = t->work[i].log;
        if (l->plog && l->unsynced >= l->flush_messages) {
            l->unsynced = 0;
            (void)!plog_flush(l->plog); // told by plog_state()
        }
    }
}

static void check_flushed(struct ktask *t)
{
    for (int32_t i = 0; appends(t) && i < t->work_n; i++) {
        struct kwork *w = &t->work[i];
        const struct kstore_log *l = w->log;
        if (w->error || l->flush_messages == INT64_MAX) {
            continue;
        }
        if (!l->plog) { // closed or deleted by this job, too
            w->error = KERR_NOT_LEADER_OR_FOLLOWER;
        } else if (plog_state(l->plog).failed) {
            w->error = KERR_KAFKA_STORAGE_ERROR;
        }
    }
}

// ---- upkeep, on the lane. What fails is logged by broker/log, and the next round tries again.

static void tend(struct kstore *s)
{
    for (size_t i = 0; i < s->logs_n; i++) {
        (void)!plog_apply_retention(s->logs[i]->plog, s->now);
    }
}

static bool follows_close(const struct ktask *t)
{
    const struct ktask *before = TAILQ_PREV(t, ktasks, link);
    return before && before->op == KTASK_CLOSE;
}

// The logs of this task and of the CLOSE tasks right behind it share their syncs.
static void settle_closing(struct kstore *s, const struct ktask *t)
{
    struct plog **logs = mem_alloc((s->logs_n + 1) * sizeof(struct plog *));
    size_t n = 0;
    for (; t && t->op == KTASK_CLOSE; t = TAILQ_NEXT(t, link)) {
        if (t->work->log->plog) {
            must(n < s->logs_n);
            logs[n++] = t->work->log->plog;
        }
    }
    for (size_t i = 0; i < s->dirs_n; i++) {
        plog_settle_many(s->dirs[i], logs, n);
    }
    mem_free((void *)logs);
}

// ---- the job

static void run_task(struct kstore *s, struct ktask *t)
{
    if (t->op == KTASK_RETENTION) {
        tend(s);
    } else if (t->op == KTASK_SYNC_BEGIN) {
        ksyncs_begin_part(s);
    } else if (t->op == KTASK_SYNC_END) {
        ksyncs_end_part(s);
    } else if (t->op == KTASK_COMPACT_BEGIN) {
        kcompact_choose(&s->compact, s->logs, s->logs_n, s->now);
    } else if (t->op == KTASK_COMPACT_END) {
        (void)!plog_compact_end(&s->compact.work);
    } else if (t->op == KTASK_CLOSE && s->stops && !follows_close(t)) {
        settle_closing(s, t);
    } else if (t->op == KTASK_RUN) {
        t->run(s, t);
    }
    if (t->op == KTASK_READ) {
        kreads_begin(t);
    }
    for (int32_t i = 0; i < t->work_n; i++) {
        run_work(s, t, &t->work[i]);
    }
}

static void run(struct env_job *job)
{
    struct kstore *s = job->owner;
    struct ktask *t, *begun = TAILQ_FIRST(&s->running);
    TAILQ_FOREACH (t, &s->running, link) {
        if (t->op == KTASK_APPEND) {
            begin_appends(s, t);
            continue;
        }
        for (; begun != t; begun = TAILQ_NEXT(begun, link)) {
            end_appends(begun);
        }
        run_task(s, t);
        begun = TAILQ_NEXT(t, link);
    }
    for (; begun; begun = TAILQ_NEXT(begun, link)) {
        end_appends(begun);
    }
    TAILQ_FOREACH (t, &s->running, link) {
        flush_appended(t);
    }
    TAILQ_FOREACH (t, &s->running, link) {
        check_flushed(t);
    }
}

// ---- the core's side

void kstore_fini(struct kstore *s)
{
    must(kstore_is_idle(s));
    must(s->logs_n == 0);
    kreads_fini(&s->reads);
    mem_free(s->space.dirs);
    mem_free(s->dirs_used);
    mem_free(s->dirs_failed);
    mem_free(s->dirs_full);
    mem_free(s->logs);
    plog_validator_free(&s->validator);
}

bool kstore_is_idle(const struct kstore *s)
{
    return !s->runs && !s->syncs.part && !s->syncs.in_round && s->compact.state == KCOMPACT_IDLE &&
           TAILQ_EMPTY(&s->next) && TAILQ_EMPTY(&s->moves) && kreads_is_idle(&s->reads);
}

// New settings, with which a leader's epoch begins, need no disk and so do not wait. The exception
// is flush.messages: appends cannot begin to sync a log that the background lane is syncing.
static bool is_move(const struct ktask *t)
{
    if (t->op == KTASK_CONFIGURE) {
        const struct kstore_log *l = t->work->log;
        return l->moves || (!l->flushes && t->work->open.flush_messages != INT64_MAX);
    }
    return t->op == KTASK_OPEN || t->op == KTASK_CLOSE || t->op == KTASK_DELETE;
}

void kstore_put(struct kstore *s, struct ktask *t)
{
    if (is_move(t)) {
        t->work->log->moves++;
        TAILQ_INSERT_TAIL(&s->moves, t, link);
    } else {
        TAILQ_INSERT_TAIL(&s->next, t, link);
    }
    if (t->op == KTASK_OPEN || t->op == KTASK_CONFIGURE) {
        t->work->log->flushes = t->work->open.flush_messages != INT64_MAX;
    }
}

void kstore_on_high_watermark(struct kstore *s, struct kstore_log *l)
{
    if (!l->risen) {
        l->risen = true;
        TAILQ_INSERT_TAIL(&s->risen, l, risen_link);
    }
}

static void tell_risen(struct kstore *s)
{
    for (struct kstore_log *l; (l = TAILQ_FIRST(&s->risen));) {
        TAILQ_REMOVE(&s->risen, l, risen_link);
        l->risen = false;
        plog_set_high_watermark(l->plog, l->high_watermark);
    }
}

static void take_moves(struct kstore *s)
{
    struct ktask *t;
    for (int i = 0; (i < MOVES_MAX || s->stops) && (t = TAILQ_FIRST(&s->moves)); i++) {
        if ((s->syncs.part && t->op != KTASK_OPEN) || kcompact_is_in_the_way(&s->compact, t) ||
            kreads_are_in_the_way(s, t)) {
            return;
        }
        t->work->log->moves--;
        TAILQ_REMOVE(&s->moves, t, link);
        TAILQ_INSERT_TAIL(&s->next, t, link);
    }
}

void kstore_turn(struct kstore *s)
{
    kreads_turn(&s->reads);
    if (s->runs) {
        return;
    }
    take_moves(s);
    ksyncs_turn(s);
    tell_risen(s);
    if (!TAILQ_EMPTY(&s->next)) {
        TAILQ_CONCAT(&s->running, &s->next, link);
        s->runs = true;
        s->now = s->env->wall;
        s->env->ops->job(s->env, ENV_LANE_LOG, &s->job);
    }
}

static void note_failures(struct kstore *s, const struct ktask *t)
{
    for (int32_t i = 0; i < t->work_n; i++) {
        const struct kwork *w = &t->work[i];
        if (w->state.failed && !s->dirs_failed[w->log->dir]) {
            s->dirs_failed[w->log->dir] = s->dirs_changed = true;
            log_error(&s->env->log,
                      "log.dirs: %s has failed; its replicas go offline where others are in sync. "
                      "Repair or replace it, and restart this broker",
                      s->set->dirs[w->log->dir]);
        }
    }
}

// What the log lane has seen is told now. It may be outdated when the task ends.
static void begin_cold_read(struct kstore *s, struct ktask *t)
{
    t->on_cold(t);
    for (int32_t i = 0; i < t->work_n; i++) {
        t->work[i].state.segments = 0;
    }
    kreads_put(&s->reads, t);
}

static void on_cold_reads(struct kstore *s)
{
    bool again;
    for (struct ktask *t; (t = kreads_take_done(&s->reads, &again));) {
        if (again) {
            kstore_put(s, t);
        } else {
            t->done(t);
        }
    }
}

bool kstore_on_job(struct kstore *s, struct env_job *job)
{
    if (job == &s->reads.job) {
        on_cold_reads(s);
        return true;
    }
    if (job == &s->syncs.job) {
        ksyncs_on_job(s);
        return true;
    }
    if (job == &s->compact.job) {
        kcompact_on_part(s);
        return true;
    }
    if (job != &s->job) {
        return false;
    }
    struct ktasks done = TAILQ_HEAD_INITIALIZER(done);
    TAILQ_CONCAT(&done, &s->running, link);
    s->runs = false;
    s->stops = kloop_is_closing(s->loop);
    struct ktask *t;
    TAILQ_FOREACH (t, &done, link) { // before `done` can free a partition
        for (int32_t i = 0; i < t->work_n; i++) {
            ksyncs_watch(s, &t->work[i]);
        }
    }
    while ((t = TAILQ_FIRST(&done))) {
        TAILQ_REMOVE(&done, t, link);
        note_failures(s, t);
        if (t->cold) {
            begin_cold_read(s, t);
        } else {
            t->done(t); // the task may be gone afterwards
        }
    }
    return true;
}

// ---- upkeep, the core's side

static void on_tended(struct ktask *t)
{
    ((struct kstore *)t->owner)->tends = false;
}

static void on_retention_timer(void *owner)
{
    struct kstore *s = owner;
    if (!s->tends) {
        s->tends = true;
        s->tend = (struct ktask){.op = KTASK_RETENTION, .owner = s, .done = on_tended};
        kstore_put(s, &s->tend);
    }
    kloop_after(s->loop, &s->retention_timer, s->set->retention_check_ms);
}

static void on_sync_timer(void *owner)
{
    struct kstore *s = owner;
    kstore_sync(s);
    s->may_open_more = true;
    kloop_after(s->loop, &s->sync_timer, SYNC_MS);
}

static void on_compact_timer(void *owner)
{
    struct kstore *s = owner;
    kstore_compact(s);
    kloop_after(s->loop, &s->compact_timer, s->compact_ms);
}

void kstore_configure(struct kstore *s)
{
    if (s->set->cleaner && s->set->cleaner_backoff_ms != s->compact_ms) {
        s->compact_ms = s->set->cleaner_backoff_ms;
        kloop_after(s->loop, &s->compact_timer, s->compact_ms);
    }
}

void kstore_init(struct kstore *s, struct kloop *loop, const struct ksettings *set,
                 struct plog_dir **dirs, size_t dirs_n)
{
    *s = (struct kstore){.env = loop->env,
                         .loop = loop,
                         .space.dirs = mem_zalloc((dirs_n + 1) * sizeof(struct kspace_dir)),
                         .compact_ms = -1,
                         .set = set,
                         .dirs = dirs,
                         .dirs_n = dirs_n,
                         .dirs_used = mem_zalloc((dirs_n + 1) * sizeof(size_t)),
                         .dirs_failed = mem_zalloc((dirs_n + 1) * sizeof(bool)),
                         .validator = plog_validator_new(),
                         .dirs_full = mem_zalloc((dirs_n + 1) * sizeof(bool)),
                         .job = {.run = run, .owner = s},
                         .compact = {.job = {.run = kcompact_run, .owner = &s->compact}}};
    TAILQ_INIT(&s->next);
    TAILQ_INIT(&s->running);
    TAILQ_INIT(&s->moves);
    TAILQ_INIT(&s->risen);
    kreads_init(&s->reads, s->env);
    ksyncs_init(&s->syncs);
    ktimer_init(&s->sync_timer, on_sync_timer, s);
    ktimer_init(&s->retention_timer, on_retention_timer, s);
    ktimer_init(&s->compact_timer, on_compact_timer, s);
    kloop_after(loop, &s->sync_timer, SYNC_MS);
    kloop_after(loop, &s->retention_timer, set->retention_check_ms);
    kstore_configure(s);
}
