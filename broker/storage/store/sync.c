// SPDX-License-Identifier: Apache-2.0
//
// When logs are synced in the background. A round syncs all logs and then writes the checkpoint
// files. A single log is synced when its oldest unsynced record has waited for flush.ms. queue.c
// runs the syncs.
#include "broker/storage/store/store.h"

enum { ROUND_MS = 30000 }; // a start after a crash checks at most the records of so much time

// ---- rounds. broker/storage/log logs a failure, and the next round retries.

static void write_checkpoints(struct kstore *s, struct kstore_task *t)
{
    (void)t;
    for (size_t i = 0; i < s->dirs_n; i++) {
        (void)!plog_dir_checkpoint(s->dirs[i]);
    }
}

static void end_round(struct kstore_task *t)
{
    struct kstore *s = t->owner;
    s->syncs.in_round = false;
    kcleaner_on_synced(s);
    if (s->syncs.round_due) {
        kstore_sync(s);
    }
}

static void on_synced(struct kstore *s)
{
    s->syncs.checkpoint = (struct kstore_task){
        .op = KSTORE_RUN, .owner = s, .run = write_checkpoints, .done = end_round};
    kstore_put(s, &s->syncs.checkpoint);
}

static bool has_unsynced_segment(const struct kqueue *q)
{
    return q->compacts && q->has_unsynced_segment;
}

void ksyncs_begin_round(struct ksyncs *y, bool for_compaction)
{
    if (!y->in_round) {
        y->in_round = true;
        y->tour.wants = for_compaction ? has_unsynced_segment : NULL;
        ktour_begin(&y->tour);
    }
}

void kstore_sync(struct kstore *s)
{
    s->syncs.round_due = s->syncs.in_round && s->syncs.tour.wants;
    ksyncs_begin_round(&s->syncs, false);
}

static void on_round_timer(void *owner)
{
    struct kstore *s = owner;
    kstore_sync(s);
    kchecks_trim(&s->checks);
    s->may_open_more = true;
    kloop_after(s->loop, &s->syncs.timer, ROUND_MS);
}

void ksyncs_init(struct kstore *s)
{
    s->syncs = (struct ksyncs){.tour = {.visit.op = KSTORE_SYNC, .done = on_synced}};
    ktimer_init(&s->syncs.timer, on_round_timer, s);
    kloop_after(s->loop, &s->syncs.timer, ROUND_MS);
}

// ---- flush.ms

static void on_flush_timer(void *owner)
{
    struct kqueue *q = owner;
    q->wants_sync = true;
    kqueue_set_due(q);
}

void ksyncs_watch(struct kqueue *q, const struct plog_state *state)
{
    int64_t ms = q->log->flush_ms;
    q->has_unsynced_segment = state->recovery_point < state->active_base;
    if (ms > INT32_MAX || q->closes || state->failed || state->recovery_point >= state->end) {
        return; // a round comes long before so much time has passed
    }
    struct mono at = mono_add_ms(q->store->env->now, ms);
    if (!q->flush_timer.place || at.ns < q->flush_timer.at.ns) {
        ktimer_init(&q->flush_timer, on_flush_timer, q);
        kloop_at(q->store->loop, &q->flush_timer, at);
    }
}
