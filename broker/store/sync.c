// SPDX-License-Identifier: Apache-2.0
//
// Syncs logs in the background. A round syncs all logs and then writes the checkpoint files. A
// single log is synced when its oldest unsynced record has waited for flush.ms. Both are done in
// parts of a few logs, and logs can be closed between two parts:
//
//   log lane: choose the logs -> background lane: sync them -> log lane: move the recovery points
//
// Logs with flush.messages are synced by their appends (lane.c), so only the log lane syncs them.
#include "broker/store/store.h"

enum { ROUND_MS = 30000 }; // a start after a crash checks at most the records of so much time

// ---- on the lanes. broker/log logs a failure, and the next round retries.

static void add_log(struct ksyncs *y, struct kstore_log *l)
{
    if (l->flush_messages != INT64_MAX) {
        l->unsynced = 0;
        (void)!plog_flush(l->plog);
        return;
    }
    struct plog_sync *sync = plog_sync_begin(l->plog);
    if (sync) {
        y->running[y->running_n++] = sync;
    }
}

static bool is_chosen(const struct ksyncs *y, const struct kstore_log *l)
{
    for (size_t i = 0; i < y->chosen_n; i++) {
        if (y->chosen[i] == l) {
            return true;
        }
    }
    return false;
}

static void begin_part(struct kstore *s, struct ktask *t)
{
    struct ksyncs *y = &s->syncs;
    (void)t;
    for (size_t i = 0; i < y->chosen_n; i++) {
        if (y->chosen[i]->plog) { // this job may have closed it
            add_log(y, y->chosen[i]);
        }
    }
    if (y->part != KSYNC_OF_ROUND) {
        return;
    }
    // The last log takes the index of a log that is closed, so counting down misses none.
    y->left = y->left < s->logs_n ? y->left : s->logs_n;
    while (y->left && y->running_n < KSYNCS_PART) {
        struct kstore_log *l = s->logs[--y->left];
        if (!is_chosen(y, l) && (!y->for_compaction || plog_compact_needs_sync(l->plog))) {
            add_log(y, l);
        }
    }
}

static void run_part(struct env_job *job)
{
    struct ksyncs *y = job->owner;
    for (size_t i = 0; i < y->running_n; i++) {
        plog_sync_run(y->running[i]);
    }
}

static void end_part(struct kstore *s, struct ktask *t)
{
    struct ksyncs *y = &s->syncs;
    (void)t;
    for (size_t i = 0; i < y->running_n; i++) {
        (void)!plog_sync_end(&y->running[i]);
    }
    y->running_n = 0;
    for (size_t i = 0; y->part == KSYNC_OF_ROUND && !y->left && i < s->dirs_n; i++) {
        (void)!plog_dir_checkpoint(s->dirs[i]);
    }
}

// ---- parts, on the loop

static void on_ended(struct ktask *t)
{
    struct kstore *s = t->owner;
    struct ksyncs *y = &s->syncs;
    bool ends_round = y->part == KSYNC_OF_ROUND && !y->left;
    y->part = KSYNC_NONE;
    if (ends_round) {
        y->in_round = false;
        kcleaner_on_synced(s);
        if (y->round_due) {
            kstore_sync(s);
        }
    }
}

void ksyncs_on_job(struct kstore *s)
{
    s->syncs.task = (struct ktask){.op = KTASK_RUN, .owner = s, .run = end_part, .done = on_ended};
    kstore_put(s, &s->syncs.task);
}

static void on_begun(struct ktask *t)
{
    struct kstore *s = t->owner;
    s->env->ops->job(s->env, ENV_LANE_BACKGROUND, &s->syncs.job);
}

static void take_due(struct ksyncs *y, struct kstore_log *l)
{
    TAILQ_REMOVE(&y->due, l, flush.link);
    l->flush.due = false;
}

void ksyncs_turn(struct kstore *s)
{
    struct ksyncs *y = &s->syncs;
    if (y->part || (!y->in_round && TAILQ_EMPTY(&y->due))) {
        return;
    }
    y->part = y->in_round ? KSYNC_OF_ROUND : KSYNC_DUE_ONLY;
    size_t most = y->in_round ? KSYNCS_PART / 2 : KSYNCS_PART; // the round must advance, too
    for (y->chosen_n = 0; y->chosen_n < most && !TAILQ_EMPTY(&y->due); y->chosen_n++) {
        y->chosen[y->chosen_n] = TAILQ_FIRST(&y->due);
        take_due(y, y->chosen[y->chosen_n]);
    }
    y->task = (struct ktask){.op = KTASK_RUN, .owner = s, .run = begin_part, .done = on_begun};
    kstore_put(s, &y->task);
}

// ---- rounds

void ksyncs_begin_round(struct ksyncs *y, bool for_compaction)
{
    if (!y->in_round) {
        y->in_round = true;
        y->for_compaction = for_compaction;
        y->left = SIZE_MAX;
    }
}

void kstore_sync(struct kstore *s)
{
    s->syncs.round_due = s->syncs.in_round && s->syncs.for_compaction;
    ksyncs_begin_round(&s->syncs, false);
}

static void on_round_timer(void *owner)
{
    struct kstore *s = owner;
    kstore_sync(s);
    s->may_open_more = true;
    kloop_after(s->loop, &s->syncs.timer, ROUND_MS);
}

void ksyncs_init(struct kstore *s)
{
    s->syncs = (struct ksyncs){.job = {.run = run_part, .owner = &s->syncs}};
    TAILQ_INIT(&s->syncs.due);
    ktimer_init(&s->syncs.timer, on_round_timer, s);
    kloop_after(s->loop, &s->syncs.timer, ROUND_MS);
}

// ---- flush.ms

static void on_flush_timer(void *owner)
{
    struct kstore_log *l = owner;
    l->flush.due = true;
    TAILQ_INSERT_TAIL(&l->store->syncs.due, l, flush.link);
}

void ksyncs_watch(struct kstore *s, const struct kwork *w)
{
    struct kstore_log *l = w->log;
    if (!l->plog) {
        kloop_cancel(s->loop, &l->flush.timer);
        if (l->flush.due) {
            take_due(&s->syncs, l);
        }
        return;
    }
    int64_t ms = l->flush_ms;
    if (ms > INT32_MAX || l->flush.due || w->state.recovery_point >= w->state.end) {
        return; // a round comes long before so much time has passed
    }
    struct mono at = mono_add_ms(s->env->now, ms);
    if (!l->flush.timer.place || at.ns < l->flush.timer.at.ns) {
        l->store = s;
        ktimer_init(&l->flush.timer, on_flush_timer, l);
        kloop_at(s->loop, &l->flush.timer, at);
    }
}
