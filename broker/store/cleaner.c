// SPDX-License-Identifier: Apache-2.0
//
// When logs are compacted (struct kcompact). Closing a log waits for the part of the work that
// runs, and the rest is not done: compaction of a large log may take minutes.
//
//   IDLE -> SYNCING -> CHOOSING -> RUNNING -> ENDING -> CHOOSING ...
//                         |  ^--------'  to put complete segments into the log
//                         '--> IDLE, if no log is worth it
//
// Kafka: LogCleaner.CleanerThread.
#include "base/mem.h"
#include "broker/store/store.h"

enum { PART_BYTES = 16 * 1024 * 1024 }; // read at a time: syncs and closing logs wait for so much

// ---- on the lanes

void kcompact_choose(struct kcompact *c, struct kstore_log **logs, size_t n, struct wall now)
{
    if (c->work) {
        plog_compact_swap(c->work);
        return;
    }
    double most = 0;
    c->log = NULL;
    for (size_t i = 0; i < n; i++) {
        double ratio = plog_dirty_ratio(logs[i]->plog, now);
        if (ratio > most) {
            most = ratio;
            c->log = logs[i];
        }
    }
    c->work = c->log ? plog_compact_begin(c->log->plog, now) : NULL;
}

void kcompact_run(struct env_job *job)
{
    struct kcompact *c = job->owner;
    c->more = plog_compact_run(c->work, PART_BYTES);
}

// ---- on the core thread

static void on_task(struct ktask *t);

static void put_task(struct kstore *s, enum kcompact_state state, enum ktask_op op)
{
    s->compact.state = state;
    s->compact.task = (struct ktask){.op = op, .owner = s, .done = on_task};
    kstore_put(s, &s->compact.task);
}

static void run_part(struct kstore *s)
{
    s->compact.state = KCOMPACT_RUNNING;
    s->env->ops->job(s->env, ENV_LANE_BACKGROUND, &s->compact.job);
}

static void on_task(struct ktask *t)
{
    struct kstore *s = t->owner;
    if (t->op == KTASK_COMPACT_BEGIN && s->compact.work) {
        run_part(s);
    } else if (t->op == KTASK_COMPACT_END && !s->compact.stop) {
        put_task(s, KCOMPACT_CHOOSING, KTASK_COMPACT_BEGIN);
    } else {
        s->compact.state = KCOMPACT_IDLE;
    }
}

void kcompact_on_part(struct kstore *s)
{
    if (!s->compact.more || s->compact.stop) {
        put_task(s, KCOMPACT_ENDING, KTASK_COMPACT_END);
    } else if (plog_compact_can_swap(s->compact.work)) {
        put_task(s, KCOMPACT_CHOOSING, KTASK_COMPACT_BEGIN);
    } else {
        run_part(s);
    }
}

bool kcompact_is_in_the_way(struct kcompact *c, const struct ktask *t)
{
    bool closes = t->op == KTASK_CLOSE || t->op == KTASK_DELETE;
    if (closes && c->state == KCOMPACT_RUNNING && t->work->log == c->log) {
        c->stop = true;
        return true;
    }
    return closes && c->state == KCOMPACT_CHOOSING;
}

void kcompact_on_synced(struct kstore *s)
{
    if (s->compact.state == KCOMPACT_SYNCING) {
        s->compact.stop = false;
        put_task(s, KCOMPACT_CHOOSING, KTASK_COMPACT_BEGIN);
    }
}
