// SPDX-License-Identifier: Apache-2.0
//
// Compacts one log at a time. The log lane chooses the dirtiest log, the background lane does the
// work in parts, and the log lane puts the new files in place. Closing a log waits only for the
// running part and drops the rest, because the compaction of a large log may take minutes.
//
//   IDLE -> SYNCING -> CHOOSING -> RUNNING -> ENDING -> CHOOSING ...
//                         |  ^--------'  to put complete segments into the log
//                         '--> IDLE, if no log is dirty enough
//
// Kafka: LogCleaner.CleanerThread.
#include "broker/store/store.h"

enum { PART_BYTES = 16 * 1024 * 1024 }; // read at a time: syncs and closing logs wait for so much

// ---- on the lanes

static void choose_or_swap(struct kstore *s, struct ktask *t)
{
    struct kcleaner *c = &s->cleaner;
    (void)t;
    if (c->work) {
        plog_compact_swap(c->work);
        return;
    }
    double most = 0;
    c->log = NULL;
    for (size_t i = 0; i < s->logs_n; i++) {
        double ratio = plog_dirty_ratio(s->logs[i]->plog, s->now);
        if (ratio > most) {
            most = ratio;
            c->log = s->logs[i];
        }
    }
    c->work = c->log ? plog_compact_begin(c->log->plog, s->now) : NULL;
}

static void run_part(struct env_job *job)
{
    struct kcleaner *c = job->owner;
    c->more = plog_compact_run(c->work, PART_BYTES);
}

static void end_compaction(struct kstore *s, struct ktask *t)
{
    (void)t;
    (void)!plog_compact_end(&s->cleaner.work); // broker/log logs a failure
}

// ---- on the loop

static void on_task(struct ktask *t);

static void enter(struct kstore *s, enum kcleaner_state state)
{
    struct kcleaner *c = &s->cleaner;
    c->state = state;
    if (state == KCLEANER_RUNNING) {
        s->env->ops->job(s->env, ENV_LANE_BACKGROUND, &c->job);
    } else if (state == KCLEANER_CHOOSING || state == KCLEANER_ENDING) {
        c->task = (struct ktask){.op = KTASK_RUN, .owner = s, .done = on_task};
        c->task.run = state == KCLEANER_CHOOSING ? choose_or_swap : end_compaction;
        kstore_put(s, &c->task);
    }
}

static void on_task(struct ktask *t)
{
    struct kstore *s = t->owner;
    if (s->cleaner.state == KCLEANER_CHOOSING) {
        enter(s, s->cleaner.work ? KCLEANER_RUNNING : KCLEANER_IDLE);
    } else {
        enter(s, s->cleaner.stop ? KCLEANER_IDLE : KCLEANER_CHOOSING);
    }
}

void kcleaner_on_job(struct kstore *s)
{
    if (!s->cleaner.more || s->cleaner.stop) {
        enter(s, KCLEANER_ENDING);
    } else {
        enter(s, plog_compact_can_swap(s->cleaner.work) ? KCLEANER_CHOOSING : KCLEANER_RUNNING);
    }
}

void kcleaner_on_synced(struct kstore *s)
{
    if (s->cleaner.state == KCLEANER_SYNCING) {
        s->cleaner.stop = false;
        enter(s, KCLEANER_CHOOSING);
    }
}

bool kcleaner_release(struct kcleaner *c, const struct kstore_log *l)
{
    bool is_compacted = c->state == KCLEANER_RUNNING && l == c->log;
    if (is_compacted) {
        c->stop = true;
    }
    return !is_compacted && c->state != KCLEANER_CHOOSING;
}

static void on_timer(void *owner)
{
    struct kstore *s = owner;
    if (s->cleaner.state == KCLEANER_IDLE) {
        enter(s, KCLEANER_SYNCING);
        ksyncs_begin_round(&s->syncs, true);
    }
    kloop_after(s->loop, &s->cleaner.timer, s->cleaner.backoff_ms);
}

void kstore_configure(struct kstore *s)
{
    if (s->set->cleaner && s->set->cleaner_backoff_ms != s->cleaner.backoff_ms) {
        s->cleaner.backoff_ms = s->set->cleaner_backoff_ms;
        kloop_after(s->loop, &s->cleaner.timer, s->cleaner.backoff_ms);
    }
}

void kcleaner_init(struct kstore *s)
{
    s->cleaner =
        (struct kcleaner){.backoff_ms = -1, .job = {.run = run_part, .owner = &s->cleaner}};
    ktimer_init(&s->cleaner.timer, on_timer, s);
    kstore_configure(s);
}
