// SPDX-License-Identifier: Apache-2.0
//
// When logs are synced (struct ksyncs). A round syncs all logs and then writes the checkpoint
// files. A single log is synced when its oldest unsynced record has waited for flush.ms. Both are
// done in parts of a few logs, and logs can be closed between two parts:
//
//   log lane: choose the logs -> background lane: sync them -> log lane: move the recovery points
//
// Logs with flush.messages are synced by their appends (store.c), and so on the log lane here, too.
#include "broker/server/server.h"

// ---- on the lanes. broker/log logs what fails, and the next round tries again.

static void add_log(struct ksyncs *y, struct kpartition *p)
{
    if (p->flush_messages != INT64_MAX) {
        p->unsynced = 0;
        (void)!plog_flush(p->log);
        return;
    }
    struct plog_sync *sync = plog_sync_begin(p->log);
    if (sync) {
        y->running[y->running_n++] = sync;
    }
}

static bool is_chosen(const struct ksyncs *y, const struct kpartition *p)
{
    for (size_t i = 0; i < y->chosen_n; i++) {
        if (y->chosen[i] == p) {
            return true;
        }
    }
    return false;
}

void ksyncs_begin_part(struct kstore *s)
{
    struct ksyncs *y = &s->syncs;
    for (size_t i = 0; i < y->chosen_n; i++) {
        if (y->chosen[i]->log) { // this job may have closed it
            add_log(y, y->chosen[i]);
        }
    }
    if (y->part != KSYNC_OF_ROUND) {
        return;
    }
    // The last log takes the place of one that is closed, so none is missed in this direction.
    y->left = y->left < s->logs_n ? y->left : s->logs_n;
    while (y->left && y->running_n < KSYNCS_PART) {
        struct kpartition *p = s->logs[--y->left];
        if (!is_chosen(y, p) && (!y->for_compaction || plog_compact_needs_sync(p->log))) {
            add_log(y, p);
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

void ksyncs_end_part(struct kstore *s)
{
    struct ksyncs *y = &s->syncs;
    for (size_t i = 0; i < y->running_n; i++) {
        (void)!plog_sync_end(&y->running[i]);
    }
    y->running_n = 0;
    for (size_t i = 0; y->part == KSYNC_OF_ROUND && !y->left && i < s->dirs_n; i++) {
        (void)!plog_dir_checkpoint(s->dirs[i]);
    }
}

// ---- parts, on the core thread

void ksyncs_init(struct ksyncs *y)
{
    *y = (struct ksyncs){.job = {.run = run_part, .owner = y}};
    TAILQ_INIT(&y->due);
}

static void on_ended(struct kbroker *b, struct ktask *t)
{
    (void)t;
    struct ksyncs *y = &b->store.syncs;
    bool ends_round = y->part == KSYNC_OF_ROUND && !y->left;
    y->part = KSYNC_NONE;
    if (ends_round) {
        y->in_round = false;
        kcompact_on_synced(&b->store);
        if (y->round_due) {
            kstore_sync(&b->store);
        }
    }
}

void ksyncs_on_job(struct kstore *s)
{
    s->syncs.task = (struct ktask){.op = KTASK_SYNC_END, .done = on_ended};
    kstore_put(s, &s->syncs.task);
}

static void on_begun(struct kbroker *b, struct ktask *t)
{
    (void)t;
    b->env->ops->job(b->env, ENV_LANE_BACKGROUND, &b->store.syncs.job);
}

static void take_due(struct ksyncs *y, struct kpartition *p)
{
    TAILQ_REMOVE(&y->due, p, flush.link);
    p->flush.due = false;
}

void ksyncs_turn(struct kstore *s)
{
    struct ksyncs *y = &s->syncs;
    if (y->part || (!y->in_round && TAILQ_EMPTY(&y->due))) {
        return;
    }
    y->part = y->in_round ? KSYNC_OF_ROUND : KSYNC_DUE_ONLY;
    size_t most = y->in_round ? KSYNCS_PART / 2 : KSYNCS_PART; // the round must go on, too
    for (y->chosen_n = 0; y->chosen_n < most && !TAILQ_EMPTY(&y->due); y->chosen_n++) {
        y->chosen[y->chosen_n] = TAILQ_FIRST(&y->due);
        take_due(y, y->chosen[y->chosen_n]);
    }
    y->task = (struct ktask){.op = KTASK_SYNC_BEGIN, .done = on_begun};
    kstore_put(s, &y->task);
}

// ---- rounds

static void begin_round(struct ksyncs *y, bool for_compaction)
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
    begin_round(&s->syncs, false);
}

void kstore_compact(struct kstore *s)
{
    if (s->compact.state == KCOMPACT_IDLE) {
        s->compact.state = KCOMPACT_SYNCING;
        begin_round(&s->syncs, true);
    }
}

// ---- flush.ms

void ksyncs_watch(struct kbroker *b, const struct kwork *w)
{
    struct kpartition *p = w->partition;
    if (!p->log) {
        kloop_cancel(&b->loop, &p->flush.timer);
        if (p->flush.due) {
            take_due(&b->store.syncs, p);
        }
        return;
    }
    int64_t ms = p->topic ? p->topic->conf.flush_ms : INT64_MAX;
    if (ms > INT32_MAX || p->flush.due || w->is.recovery_point >= w->is.end) {
        return; // a round comes long before so much time has passed
    }
    struct mono at = mono_add_ms(b->env->now, ms);
    if (!p->flush.timer.place || at.ns < p->flush.timer.at.ns) {
        p->flush.timer.kind = KTIMER_FLUSH;
        p->flush.timer.owner = p;
        kloop_at(&b->loop, &p->flush.timer, at);
    }
}

void kstore_on_flush_timer(struct kstore *s, struct kpartition *p)
{
    p->flush.due = true;
    TAILQ_INSERT_TAIL(&s->syncs.due, p, flush.link);
}
