// SPDX-License-Identifier: Apache-2.0
//
// Compacts one log at a time, the dirtiest first. The background lane does the work in parts, and
// tasks on the log put the new files in place. Closing a log waits only for the running part and
// drops the rest, because the compaction of a large log may take minutes.
//
//   IDLE -> SYNCING -> MEASURING -> COMPACTING, for each log that is dirty enough
//     ^-------------------'  ^----------'
//
// Kafka: LogCleaner.CleanerThread.
#include "broker/storage/compact/compact.h"
#include "broker/storage/store/store.h"

enum { PART_BYTES = 16 * 1024 * 1024 }; // read at a time: closing the log waits for so much

// ---- in jobs

static void measure(struct kstore *s, struct kstore_task *t)
{
    (void)s;
    const struct kstore_log *l = t->work->log;
    t->work->dirt.ratio =
        plog_dirty_ratio(l->plog, l->queue->compaction_limit, t->now, &t->work->dirt.is_due);
}

static void begin(struct kstore *s, struct kstore_task *t)
{
    const struct kstore_log *l = t->work->log;
    s->cleaner.compaction = plog_compact_begin(l->plog, l->queue->compaction_limit, t->now);
}

static void run_part(struct env_job *job)
{
    struct kcleaner *c = &((struct kstore *)job->owner)->cleaner;
    c->more = plog_compact_run(c->compaction, PART_BYTES);
}

static void swap(struct kstore *s, struct kstore_task *t)
{
    (void)t;
    plog_compact_swap(s->cleaner.compaction);
}

static void end(struct kstore *s, struct kstore_task *t)
{
    (void)t;
    (void)!plog_compact_end(&s->cleaner.compaction); // broker/storage/log logs a failure
}

// ---- on the loop

static void choose_log(struct kstore *s);
static void put_task(struct kstore *s, void (*run)(struct kstore *s, struct kstore_task *t));

void kstore_limit_compaction(struct kstore_log *l, int64_t offset)
{
    if (l->queue) {
        l->queue->compaction_limit = offset;
    }
}

static void on_task(struct kstore_task *t)
{
    struct kstore *s = t->owner;
    struct kcleaner *c = &s->cleaner;
    if (t->run == begin && c->compaction &&
        plog_compact_reach(c->compaction) > c->work.log->queue->compaction_limit) {
        put_task(s, end); // the limit was set while the job ran
    } else if (c->compaction) {
        c->has_compacted = true;
        kstore_put_on_lane(s, ENV_LANE_BACKGROUND, &c->job);
    } else {
        c->work.log->queue->users--;
        choose_log(s);
    }
}

// The owner of an idle log has no work that would tell it the new size.
static void on_work(struct kstore_task *t, struct kwork *w)
{
    (void)t;
    if (w->state.segments && w->state.end == w->log->state.end) {
        w->log->state.bytes = w->state.bytes;
        w->log->state.segments = w->state.segments;
    }
}

static void put_task(struct kstore *s, void (*run)(struct kstore *s, struct kstore_task *t))
{
    struct kcleaner *c = &s->cleaner;
    c->task = (struct kstore_task){.op = KSTORE_RUN,
                                   .work = &c->work,
                                   .work_n = 1,
                                   .owner = s,
                                   .run = run,
                                   .is_short = run == begin,
                                   .on_work = on_work,
                                   .done = on_task};
    kstore_put(s, &c->task);
}

static void on_part(struct kstore *s, struct kstore_job *j)
{
    struct kcleaner *c = &s->cleaner;
    if (!c->more || c->work.log->queue->closes || c->work.log->queue->is_copied) {
        put_task(s, end);
    } else if (plog_compact_can_swap(c->compaction)) {
        put_task(s, swap);
    } else {
        kstore_put_on_lane(s, ENV_LANE_BACKGROUND, j);
    }
}

static void begin_measuring(struct kcleaner *c)
{
    c->state = KCLEANER_MEASURING;
    c->has_compacted = false;
    ktour_begin(&c->tour);
}

static void choose_log(struct kstore *s)
{
    struct kcleaner *c = &s->cleaner;
    struct kqueue *best = NULL;
    c->chose_at = s->loop->env->now;
    for (size_t i = 0; i < s->logs_n; i++) {
        struct kqueue *q = s->logs[i]->queue;
        bool waits = q->needs_compaction && !q->closes && !q->is_copied;
        best = waits && (!best || q->dirty_ratio > best->dirty_ratio) ? q : best;
    }
    if (best) {
        c->state = KCLEANER_COMPACTING;
        c->work = (struct kwork){.log = best->log};
        best->needs_compaction = false;
        best->users++;
        put_task(s, begin);
    } else if (c->has_compacted) {
        begin_measuring(c);
    } else {
        c->state = KCLEANER_IDLE;
    }
}

static bool compacts(const struct kqueue *q)
{
    return q->compacts;
}

static void on_measured(struct kstore_task *t, struct kwork *w)
{
    (void)t;
    w->log->queue->dirty_ratio = w->dirt.ratio;
    w->log->queue->needs_compaction = w->dirt.is_due;
}

void kcleaner_on_synced(struct kstore *s)
{
    if (s->cleaner.state == KCLEANER_SYNCING) {
        begin_measuring(&s->cleaner);
    }
}

static void on_timer(void *owner)
{
    struct kstore *s = owner;
    if (s->cleaner.state == KCLEANER_IDLE) {
        s->cleaner.state = KCLEANER_SYNCING;
        ksyncs_begin_round(&s->syncs);
    }
    kloop_after(s->loop, &s->cleaner.timer, s->cleaner.backoff_ms);
}

void kcleaner_configure(struct kstore *s)
{
    if (s->set->cleaner && s->set->cleaner_backoff_ms != s->cleaner.backoff_ms) {
        s->cleaner.backoff_ms = s->set->cleaner_backoff_ms;
        kloop_after(s->loop, &s->cleaner.timer, s->cleaner.backoff_ms);
    }
}

void kcleaner_init(struct kstore *s)
{
    const struct kstore_task visit = {
        .op = KSTORE_RUN, .run = measure, .is_short = true, .on_work = on_measured};
    s->cleaner = (struct kcleaner){.backoff_ms = -1,
                                   .chose_at = s->loop->env->now,
                                   .tour = {.visit = visit, .wants = compacts, .done = choose_log},
                                   .job = {.job.run = run_part, .done = on_part}};
    ktimer_init(&s->cleaner.timer, on_timer, s);
}
