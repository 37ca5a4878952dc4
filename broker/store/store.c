// SPDX-License-Identifier: Apache-2.0
#include "broker/store/store.h"

#include "base/mem.h"

enum { SLOW_TASKS_MAX = 4 }; // in a job: each may sync some files

// ---- retention

// On the log lane. broker/log logs a failure, and the next round retries.
static void apply_retention(struct kstore *s, struct ktask *t)
{
    (void)t;
    for (size_t i = 0; i < s->logs_n; i++) {
        (void)!plog_apply_retention(s->logs[i]->plog, s->now);
    }
}

static void on_retention_applied(struct ktask *t)
{
    ((struct kstore *)t->owner)->retention.runs = false;
}

static void on_retention_timer(void *owner)
{
    struct kstore *s = owner;
    if (!s->retention.runs) {
        s->retention.runs = true;
        s->retention.task = (struct ktask){
            .op = KTASK_RUN, .owner = s, .run = apply_retention, .done = on_retention_applied};
        kstore_put(s, &s->retention.task);
    }
    kloop_after(s->loop, &s->retention.timer, s->set->retention_check_ms);
}

// ---- life

void kstore_init(struct kstore *s, struct kloop *loop, const struct ksettings *set,
                 struct plog_dir **dirs, size_t dirs_n)
{
    *s = (struct kstore){.env = loop->env,
                         .loop = loop,
                         .set = set,
                         .dirs = dirs,
                         .dirs_n = dirs_n,
                         .dirs_failed = mem_zalloc((dirs_n + 1) * sizeof(bool)),
                         .dirs_full = mem_zalloc((dirs_n + 1) * sizeof(bool)),
                         .job = {.run = klane_run, .owner = s},
                         .space.dirs = mem_zalloc((dirs_n + 1) * sizeof(struct kspace_dir)),
                         .dirs_used = mem_zalloc((dirs_n + 1) * sizeof(size_t)),
                         .validator = plog_validator_new()};
    TAILQ_INIT(&s->next);
    TAILQ_INIT(&s->running);
    TAILQ_INIT(&s->slow);
    TAILQ_INIT(&s->advanced);
    kreads_init(&s->reads);
    ksyncs_init(s);
    ktimer_init(&s->retention.timer, on_retention_timer, s);
    kloop_after(loop, &s->retention.timer, set->retention_check_ms);
    kcleaner_init(s);
}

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
    return !s->runs && !s->syncs.part && !s->syncs.in_round && s->cleaner.state == KCLEANER_IDLE &&
           TAILQ_EMPTY(&s->next) && TAILQ_EMPTY(&s->slow) && kreads_is_idle(&s->reads);
}

// ---- tasks

// New settings, with which a leader's epoch begins, need no disk and so do not wait. The exception
// is flush.messages: appends cannot begin to sync a log that the background lane is syncing.
static bool is_slow(const struct ktask *t)
{
    if (t->op == KTASK_CONFIGURE) {
        const struct kstore_log *l = t->work->log;
        return l->slow_tasks || (!l->flushes && t->work->open.flush_messages != INT64_MAX);
    }
    return t->op == KTASK_OPEN || t->op == KTASK_CLOSE || t->op == KTASK_DELETE;
}

void kstore_put(struct kstore *s, struct ktask *t)
{
    must(t->done);
    if (is_slow(t)) {
        t->work->log->slow_tasks++;
        TAILQ_INSERT_TAIL(&s->slow, t, link);
    } else {
        TAILQ_INSERT_TAIL(&s->next, t, link);
    }
    if (t->op == KTASK_OPEN || t->op == KTASK_CONFIGURE) {
        t->work->log->flushes = t->work->open.flush_messages != INT64_MAX;
    }
}

void kstore_on_high_watermark(struct kstore *s, struct kstore_log *l)
{
    if (!l->is_advanced) {
        l->is_advanced = true;
        TAILQ_INSERT_TAIL(&s->advanced, l, advanced_link);
    }
}

static bool must_wait(struct kstore *s, const struct ktask *t)
{
    const struct kstore_log *l = t->work->log;
    bool closes = t->op == KTASK_CLOSE || t->op == KTASK_DELETE;
    return (s->syncs.part && t->op != KTASK_OPEN) ||
           (closes && (!kcleaner_release(&s->cleaner, l) || kreads_use(s, l)));
}

static void admit_slow_tasks(struct kstore *s)
{
    for (int i = 0; i < SLOW_TASKS_MAX || s->stops; i++) {
        struct ktask *t = TAILQ_FIRST(&s->slow);
        if (!t || must_wait(s, t)) {
            return;
        }
        t->work->log->slow_tasks--;
        TAILQ_REMOVE(&s->slow, t, link);
        TAILQ_INSERT_TAIL(&s->next, t, link);
    }
}

void kstore_turn(struct kstore *s)
{
    kreads_turn(s);
    if (s->runs) {
        return;
    }
    admit_slow_tasks(s);
    ksyncs_turn(s);
    for (struct kstore_log *l; (l = TAILQ_FIRST(&s->advanced));) {
        TAILQ_REMOVE(&s->advanced, l, advanced_link);
        l->is_advanced = false;
        plog_set_high_watermark(l->plog, l->high_watermark);
    }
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

static void on_log_job(struct kstore *s)
{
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
            kreads_put(&s->reads, t);
        } else {
            t->done(t); // may free the task
        }
    }
}

bool kstore_on_job(struct kstore *s, struct env_job *job)
{
    if (job == &s->job) {
        on_log_job(s);
    } else if (job == &s->reads.job) {
        kreads_on_job(s);
    } else if (job == &s->syncs.job) {
        ksyncs_on_job(s);
    } else if (job == &s->cleaner.job) {
        kcleaner_on_job(s);
    } else {
        return false;
    }
    return true;
}
