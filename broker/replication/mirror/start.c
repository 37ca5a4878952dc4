// SPDX-License-Identifier: Apache-2.0
//
// If the source has deleted what a mirror needs next, the mirror has a hole. It passes the hole by
// appending a batch behind it, and moves its start only when that batch is committed. So a leader
// never shows an offset that its successor may lack.
//
// A mirror that was asked to begin later passes the offsets before that in the same way.
//
// The log keeps no trace of a hole below its start, so the metadata get the hole before the append.
#include "base/log_rate.h"
#include "base/mem.h"
#include "broker/replication/mirror/parts.h"
#include "broker/storage/log/filler.h"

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
    bool follows = kcopy_follows_start(c) && c->source_start > p->hole_end;
    int64_t deleted_end = follows ? c->source_start : p->hole_end;
    int64_t start = deleted_end < p->core.high_watermark ? deleted_end : p->core.high_watermark;
    if (c->history.is_verified && !c->trims && start > p->core.log.start) {
        struct trim *x = mem_alloc(sizeof(*x));
        *x = (struct trim){
            .task = {.op = KSTORE_DELETE_RECORDS,
                     .work = &x->work,
                     .work_n = 1,
                     .owner = c,
                     .done = on_trimmed},
            .work = {.log = &p->log, .removal = kreplica_removal(p, KREMOVAL_SOURCE_START, start)}};
        x->work.removal.bound = deleted_end;
        c->trims = true;
        c->users++;
        kstore_put(p->rm->store, &x->task);
    }
}

// ---- holes

// The hole hides no records of a mirror with a retention of its own, which may have got them since.
void kstart_load(struct kcopy *c)
{
    struct kreplica *p = c->replica;
    struct kmirror_skip stored = kmirror_skip(c->source->all->meta, p->topic, p->index);
    c->stored_to = stored.to;
    c->skip = stored.to >= c->skip.to ? stored : c->skip;
    bool is_passed = kcopy_follows_start(c) && stored.to <= p->core.log.end;
    int64_t end = is_passed && stored.to > c->begin ? stored.to : c->begin;
    if (c->state == KMIRROR_COPYING && end > p->hole_end) {
        p->hole_end = end;
    }
}

static void count_hole(struct kcopy *c, int64_t first, int64_t end)
{
    const struct kreplica *p = c->replica;
    first = first > c->skip.to ? first : c->skip.to; // the append may have been refused
    if (first < end) {
        c->skip = (struct kmirror_skip){c->skip.count + end - first, end};
        log_some(&p->rm->env->log, LOG_ERROR, LOG_MANY, 0,
                 "the mirror %.*s-%d lacks the offsets %lld to %lld, which the source has deleted "
                 "before they were copied",
                 SLICE_ARG(p->topic->image->name), p->index, (long long)first, (long long)end - 1);
    }
}

// Returns whether the metadata know of the hole. If not, the copy stores it with the confirmation
// of its state. It does not wait again for a hole that has grown meanwhile, or it might never pass.
static bool store_hole(struct kcopy *c, int64_t first)
{
    if (c->stored_to <= first) {
        c->is_prepared = false;
        kcopy_interrupt(c);
        kcopy_move(c, &c->source->fresh);
        return false;
    }
    if (c->skip.to > c->stored_to) {
        const struct kreplica *p = c->replica;
        struct slice topic = p->topic->image->name;
        struct kmirror m = kmirror_of(c->source->all->meta, p->topic);
        struct kcluster_change *change =
            kchange_message(p->rm->admin, KCLUSTER_CONFIGURE_ENTITY, topic);
        kmirror_confirm(change, topic, &m);
        struct kcluster_setting *skip = arena_alloc(&change->mem, sizeof(*skip));
        *skip = kmirror_fmt_skip(p->topic, p->index, c->skip, &change->mem);
        change->topic.settings = skip;
        change->topic.settings_n = 1;
        kchange_send(p->rm->admin, change);
    }
    return true;
}

// The marker of an open transaction may be in the hole, so the filler forgets the transactions. If
// this log has lost its first records, another replica may know transactions that it does not.
// But some clients show a control batch as a record, so it is written on that suspicion only where
// no consumer gets it.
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
    int64_t wanted = first > c->begin ? first : c->begin;
    bool is_hidden = core->log.start == first || first <= c->begin || kcopy_follows_start(c);
    bool forgets = first < end && (core->log.open_txn >= 0 || (is_hidden && core->log.start > 0));
    if (c->appends) {
        c->history = *was;
        kcopy_retry(c, KCOPY_AWAITS_REPLICAS);
        return SLICE_NULL;
    }
    if (wanted > 0 && wanted < end) {
        count_hole(c, wanted, end);
        if (!store_hole(c, wanted)) {
            c->history = *was;
            return SLICE_NULL;
        }
    }
    c->replica->hole_end = is_hidden ? was->next : c->replica->hole_end;
    if (has_batch && !forgets) {
        return fresh;
    }
    c->history = *was;
    c->history.has_hole = false;
    c->history.is_verified = true;
    plog_put_filler(filler, end - 1, forgets);
    return buf_slice(filler);
}
