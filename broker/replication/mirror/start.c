// SPDX-License-Identifier: Apache-2.0
//
// If the source has deleted what a mirror needs next, the mirror has a hole. It passes the hole by
// appending a batch behind it, and moves its start only when that batch is committed. So a leader
// never shows an offset that its successor may lack.
#include "base/log_rate.h"
#include "base/mem.h"
#include "broker/replication/mirror/parts.h"
#include "broker/storage/log/mirror.h"

struct trim {
    struct kstore_task task; // first
    struct kwork work;
};

static void on_trimmed(struct kstore_task *t)
{
    struct kcopy *c = t->owner;
    bool has_worked = !t->work->error;
    kreplica_on_work(t->work, 0);
    mem_free(t);
    c->trims = false;
    if (kcopy_release(c) && has_worked) {
        kstart_follow(c);
    }
}

void kstart_follow(struct kcopy *c)
{
    struct kreplica *p = c->replica;
    int64_t start = c->source->follows_start ? c->source_start : c->empty_to;
    start = start < p->core.high_watermark ? start : p->core.high_watermark;
    if (c->history.is_verified && !c->trims && start > p->core.log.start) {
        struct trim *x = mem_alloc(sizeof(*x));
        *x = (struct trim){.task = {.op = KSTORE_DELETE_RECORDS,
                                    .work = &x->work,
                                    .work_n = 1,
                                    .owner = c,
                                    .done = on_trimmed},
                           .work = {.log = &p->log, .delete_before = start}};
        c->trims = true;
        c->users++;
        kstore_put(p->rm->store, &x->task);
    }
}

// ---- holes

static void report(struct kreplica *p, int64_t first, int64_t end)
{
    if (first > 0 && first < end) {
        p->skipped += end - first;
        log_some(&p->rm->env->log, LOG_ERROR, LOG_MANY, 0,
                 "the mirror %.*s-%d lacks the offsets %lld to %lld, which the source has deleted "
                 "before they were copied",
                 SLICE_ARG(p->topic->image->name), p->index, (long long)first, (long long)end - 1);
    }
}

static bool is_empty_in_isr(const struct kpart *core)
{
    bool is = core->log.start == core->log.end;
    for (const struct kpart_replica *r = core->replicas; r < core->replicas + core->replicas_n;
         r++) {
        is &= r->id == core->self || !(r->in_sync || r->proposed) ||
              (r->end >= 0 && r->start >= core->log.end);
    }
    return is;
}

// The marker of an open transaction may be in the hole. The transaction is forgotten when no
// replica has its records any longer, because they would then count as committed.
struct slice kstart_pass_hole(struct kcopy *c, const struct khistory *was, struct slice fresh,
                              struct buf *filler)
{
    const struct kpart *core = &c->replica->core;
    struct kbatch b;
    bool has_batch = kbatch_peek(fresh, &b) == ERR_OK;
    if (!has_batch && c->source_end != was->next) {
        return SLICE_NULL; // the source has records, or its high watermark lags
    }
    int64_t first = core->log.end;
    int64_t end = has_batch && b.base_offset < was->next ? b.base_offset : was->next;
    bool forgets = first < end && core->log.open_txn >= 0;
    bool is_empty = core->log.start == first;
    bool is_appending = c->users > 1 + c->trims;
    if (is_appending || (forgets && !is_empty_in_isr(core))) {
        c->history = *was;
        if (is_appending || is_empty || c->source->follows_start) {
            kcopy_retry(c, "the source has deleted what comes next, and it waits for its replicas");
        } else {
            kcopy_stop(c, "the source has deleted what follows an open transaction");
        }
        return SLICE_NULL;
    }
    report(c->replica, first, end);
    c->empty_to = is_empty ? was->next : c->empty_to;
    if (has_batch && !forgets) {
        return fresh;
    }
    c->history = *was;
    c->history.has_hole = false;
    c->history.is_verified = true;
    plog_put_filler(filler, end - 1, forgets);
    return buf_slice(filler);
}
