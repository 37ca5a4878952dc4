// SPDX-License-Identifier: Apache-2.0
//
// The job of the log lane: runs the gathered tasks in order, as calls of broker/log.
#include "base/mem.h"
#include "broker/log/incomplete.h"
#include "broker/log/settle.h"
#include "broker/store/store.h"

static int16_t error_of(enum err e)
{
    return e ? KERR_KAFKA_STORAGE_ERROR : KERR_NONE;
}

// ---- open and close

// A broker that was down, or whose disk had failed, may have missed the deletion of a topic.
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

// Uses the directory that has the log, or else a sound directory with space and the fewest logs.
static enum err open_log(struct kstore *s, struct kwork *w)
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
        e = open_existing(s->dirs[i], w, s->now);
        l->dir = i;
    }
    if (e == ERR_NOTFOUND) {
        l->dir = best;
        e = w->open.is_relied_on ? plog_mark_missing(s->dirs[best], &w->open.id) : ERR_OK;
        e = e ? e
              : plog_open(s->dirs[best], &w->open.id, &w->open.conf, PLOG_OPEN_OR_CREATE, s->now,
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
    enum err e = open_log(s, w);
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
    l->index = s->logs_n++;
    s->logs[l->index] = l;
    if (w->epoch >= 0 && !w->open.is_incomplete) {
        plog_begin_epoch(l->plog, w->epoch);
    }
    if (l->flush_messages != INT64_MAX) {
        // After a crash of the process the last records may be in the page cache only. They must be
        // durable before a consumer reads them or a producer's retry is acknowledged.
        (void)!plog_flush(l->plog); // plog_state() reports a failure
    }
}

// A log is never opened if its topic was already being deleted when this broker started.
static void delete_unopened(struct kstore *s, struct kwork *w)
{
    enum err e = ERR_OK;
    memset(w->open.id.topic_id, 0, sizeof(w->open.id.topic_id)); // matches any id
    for (size_t i = 0; i < s->dirs_n; i++) {
        struct plog *log;
        enum err failure =
            plog_open(s->dirs[i], &w->open.id, &w->open.conf, PLOG_OPEN_EXISTING, s->now, &log);
        failure = failure ? failure : plog_delete(&log);
        e = failure && failure != ERR_NOTFOUND ? failure : e;
    }
    w->error = error_of(e);
}

static void do_close(struct kstore *s, struct kwork *w, bool delete)
{
    struct kstore_log *l = w->log;
    if (!l->plog) {
        delete_unopened(s, w);
    } else {
        s->logs[l->index] = s->logs[--s->logs_n];
        s->logs[l->index]->index = l->index;
        s->dirs_used[l->dir]--;
        w->error = error_of(delete ? plog_delete(&l->plog) : plog_close(&l->plog, true));
    }
}

// The logs of this task and of the CLOSE tasks that directly follow it share their syncs.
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

// ---- append

// Consecutive appends are made in two steps, so that batches for the same log share a write.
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
        w->state.end = w->state.end < end ? w->state.end : end; // without later appends
        if (!w->error && !w->append.out.duplicate) {
            l->unsynced += w->append.out.last_offset - w->append.out.base_offset + 1;
        }
    }
}

static bool appends(const struct ktask *t)
{
    return t->op == KTASK_APPEND || t->op == KTASK_FOLLOW;
}

// With flush.messages, records are durable before the producer gets its response, and before a
// follower acknowledges them. All appends of a job to one partition share the sync.
static void flush_appended(struct ktask *t)
{
    for (int32_t i = 0; appends(t) && i < t->work_n; i++) {
        struct kstore_log *l = t->work[i].log;
        if (l->plog && l->unsynced >= l->flush_messages) {
            l->unsynced = 0;
            (void)!plog_flush(l->plog); // plog_state() reports a failure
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

// ---- the job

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
        w->producers.n = plog_list_producers(l->plog, &w->producers.v);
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
        break;
    }
    if (l->plog) {
        w->state = plog_state(l->plog);
    }
}

static void run_task(struct kstore *s, struct ktask *t)
{
    const struct ktask *before = TAILQ_PREV(t, ktasks, link);
    if (t->op == KTASK_READ) {
        kreads_begin(t);
    } else if (t->op == KTASK_RUN) {
        t->run(s, t);
    } else if (t->op == KTASK_CLOSE && s->stops && !(before && before->op == KTASK_CLOSE)) {
        settle_closing(s, t);
    }
    for (int32_t i = 0; i < t->work_n; i++) {
        run_work(s, t, &t->work[i]);
    }
}

void klane_run(struct env_job *job)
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
