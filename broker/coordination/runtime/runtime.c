// SPDX-License-Identifier: Apache-2.0
#include "broker/coordination/runtime/runtime.h"

#include "broker/coordination/runtime/coordinators.h"
#include "broker/coordination/runtime/share_task.h"
#include "broker/replication/replica/append.h"
#include "broker/replication/replica/manager.h"

// ---- writes -------------------------------------------------------------------------------------

struct kcoordinator_write {
    struct kappend append;
    TAILQ_ENTRY(kcoordinator_write) link;
    struct kcoordinator *coordinator;
    struct arena mem;
    struct buf batch;
    uint64_t id;
    int32_t partition;
    int16_t error; // of a write that could not begin
};

static void free_write(struct kcoordinator_write *w)
{
    buf_fini(&w->batch);
    arena_fini(&w->mem);
    mem_free(w);
}

static void end_write(struct kcoordinator_write *w, int16_t error)
{
    int64_t offset = error ? -1 : w->append.parts[0].work->append.out.base_offset;
    kcoordinator_step(w->coordinator, (struct kcoord_event){.type = KCOORD_WRITTEN,
                                                            .write = w->id,
                                                            .error = error,
                                                            .offset = offset});
    kcoordinator_resume_loads(w->coordinator);
    free_write(w);
}

bool kcoordinator_writes_to(const struct kcoordinator *c, int32_t partition)
{
    const struct kcoordinator_write *w = TAILQ_FIRST(&c->appending);
    while (w && w->partition != partition) {
        w = TAILQ_NEXT(w, link);
    }
    return w != NULL;
}

static void on_appended(struct kappend *a)
{
    struct kcoordinator_write *w = a->owner;
    TAILQ_REMOVE(&w->coordinator->appending, w, link);
    end_write(a->owner, a->parts[0].error);
}

static void begin_write(struct kcoordinator *c, struct kaction *action)
{
    struct kcoordinators *rt = c->rt;
    struct kcoordinator_write *w = mem_alloc(sizeof(*w));
    *w = (struct kcoordinator_write){.coordinator = c,
                                     .batch = action->write.batch,
                                     .id = action->write.id,
                                     .partition = action->write.partition};
    action->write.batch = (struct buf){0};
    struct kreplica *p = kreplica_find(rt->replicas, slice_str(c->ops->topic),
                                       action->write.partition, -1, &w->error);
    if (!p || !kpart_has_enough(&p->core)) {
        w->error = p ? KERR_NOT_ENOUGH_REPLICAS : KERR_NOT_LEADER_OR_FOLLOWER;
        TAILQ_INSERT_TAIL(&c->refused, w, link);
        kloop_after(rt->loop, &rt->next_round, 0);
        return;
    }
    int32_t ms = c->ops->write_timeout_ms ? c->ops->write_timeout_ms(c, w->id) : 0;
    kappend_init(rt->replicas, &w->append, &w->mem, 1);
    kappend_add_batch(&w->append, p, buf_slice(&w->batch), false);
    w->append.timeout_ms = ms > rt->set->commit_timeout_ms ? ms : rt->set->commit_timeout_ms;
    w->append.task.budget.takes_any_size = action->write.has_any_size;
    w->append.done = on_appended;
    w->append.owner = w;
    TAILQ_INSERT_TAIL(&c->appending, w, link);
    bool waits = kappend_begin(&w->append);
    must(waits);
}

struct pruning {
    struct kstore_task task; // first
    struct kwork work;
};

static void on_pruned(struct kstore_task *task)
{
    mem_free(task);
}

// The followers learn the new start of the log with their next fetch.
static void prune(struct kcoordinator *c, const struct kaction *action)
{
    int16_t error;
    struct kreplica *p = kreplica_find(c->rt->replicas, slice_str(c->ops->topic),
                                       action->prune.partition, -1, &error);
    if (p && action->prune.before > p->log.state.start) {
        struct pruning *x = mem_alloc(sizeof(*x));
        x->work = (struct kwork){
            .log = &p->log, .removal = kreplica_removal(p, KREMOVAL_PRUNED, action->prune.before)};
        x->task = (struct kstore_task){.op = KSTORE_DELETE_RECORDS,
                                       .work = &x->work,
                                       .work_n = 1,
                                       .on_work = kreplica_on_search,
                                       .done = on_pruned};
        kstore_put(c->rt->store, &x->task);
    }
}

// ---- steps --------------------------------------------------------------------------------------

static void arm_tick(struct kcoordinator *c)
{
    if (c->needs_tick) {
        kloop_at(c->rt->loop, &c->tick, c->deadline);
    } else {
        kloop_cancel(c->rt->loop, &c->tick);
    }
}

// Steps the core and carries out its actions. Returns the response to the event's own request, if
// the step has produced it.
static const void *step(struct kcoordinator *c, struct kcoord_event *ev)
{
    struct kcoordinators *rt = c->rt;
    const void *response = NULL;
    int32_t reload = -1;
    struct kcoord_out out;
    ev->now = rt->env->now;
    ev->wall = rt->env->wall;
    c->ops->step(c, ev, &out);
    c->needs_tick = out.needs_tick;
    c->deadline = out.deadline;
    for (size_t i = 0; i < out.n; i++) {
        struct kaction *a = &out.actions[i];
        if (a->type == KACTION_WRITE) {
            begin_write(c, a);
        } else if (a->type == KACTION_MARK) {
            kmarker_sender_add(rt, a);
        } else if (a->type == KACTION_PRUNE) {
            prune(c, a);
        } else if (a->type == KACTION_RELOAD) {
            reload = a->reload.partition;
        } else if (a->type == KACTION_SHARE_STATE) {
            kshare_task_for_groups(rt, a);
        } else if (a->type == KACTION_LOG) {
            c->ops->log(&rt->env->log, a);
        } else if (ev->type == KCOORD_REQUEST && a->respond.request == ev->request) {
            response = a->respond.msg;
        } else {
            struct kcoordinator_call *call = (void *)(uintptr_t)a->respond.request;
            call->done(call, a->respond.msg);
        }
    }
    if (out.other_hash) {
        kcoordinator_on_other_hash(c);
    }
    // A TICK may leave overdue work for later rounds, so kcoordinator_run() arms its successor.
    if (ev->type != KCOORD_TICK) {
        arm_tick(c);
    }
    struct kreplica *p =
        reload < 0 ? NULL : kreplica_get(rt->replicas, slice_str(c->ops->topic), reload);
    if (p && p->coordinates && p->state == KREPLICA_OPEN) { // last, because it is another step
        kcoordinator_reload(c, p);
    }
    return response;
}

void kcoordinator_step(struct kcoordinator *c, struct kcoord_event ev)
{
    must(ev.type != KCOORD_REQUEST);
    step(c, &ev);
}

const void *kcoordinator_begin(struct kcoordinator *c, struct kcoordinator_call *call)
{
    return step(c, &(struct kcoord_event){.type = KCOORD_REQUEST, .request = &call->request});
}

static void on_marker(struct kreplica_listener *l, int32_t partition, const struct plog_txn *txn)
{
    kcoordinator_step((struct kcoordinator *)l,
                      (struct kcoord_event){.type = KCOORD_TXN_ENDED,
                                            .partition = partition,
                                            .producer_id = txn->producer_id,
                                            .commit = txn->commit});
}

static void on_tick(void *owner)
{
    kcoordinator_step(owner, (struct kcoord_event){.type = KCOORD_TICK});
}

void kcoordinator_run(struct kcoordinator *c)
{
    for (struct kcoordinator_write *w; (w = TAILQ_FIRST(&c->refused));) {
        TAILQ_REMOVE(&c->refused, w, link);
        end_write(w, w->error);
    }
    arm_tick(c);
}

void kcoordinator_init(struct kcoordinators *rt, struct kcoordinator *c,
                       const struct kcoordinator_ops *ops, void *core)
{
    *c = (struct kcoordinator){
        .listener = {ops->topic, kcoordinator_load, kcoordinator_unload, on_marker, NULL},
        .rt = rt,
        .ops = ops,
        .core = core};
    TAILQ_INIT(&c->refused);
    TAILQ_INIT(&c->appending);
    ktimer_init(&c->tick, on_tick, c);
    kreplicas_listen(rt->replicas, &c->listener);
}

void kcoordinator_fini(struct kcoordinator *c)
{
    for (struct kcoordinator_write *w; (w = TAILQ_FIRST(&c->refused));) {
        TAILQ_REMOVE(&c->refused, w, link);
        free_write(w);
    }
}
