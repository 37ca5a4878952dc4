// SPDX-License-Identifier: Apache-2.0
#include "broker/coord_runtime/runtime.h"
#include "broker/admin/auto_create.h"
#include "broker/coord_runtime/coordinators.h"
#include "broker/metadata/brokers.h"
#include "broker/metadata/metadata.h"
#include "broker/replica/append.h"
#include "broker/replica/manager.h"

// ---- which partition has an id ------------------------------------------------------------------

enum { HASH_AUTO, HASH_KAFKA, HASH_FORMER }; // coordinator.hash

// A topic keeps the hash of the program that has created it. So no record has to move, and the
// brokers of a cluster agree while they are upgraded one by one.
bool kcoordinator_has_former_hash(const struct kcoordinator *c, const struct ktopic *t)
{
    const struct kcoordinators *rt = c->rt;
    return rt->set->coordinator_hash == HASH_AUTO ? t->image->created_at_once
                                                  : rt->set->coordinator_hash == HASH_FORMER;
}

// The coordinator has loaded records of the other hash. The broker stops, unless coordinator.hash
// says which records count.
static void on_other_hash(struct kcoordinators *rt, const char *topic)
{
    if (rt->set->coordinator_hash == HASH_AUTO && !rt->loop->has_failed) {
        log_error(&rt->env->log,
                  "%s was used by Apache Kafka and by an earlier reeve-broker, which store some "
                  "records in different partitions. Set coordinator.hash=former at all brokers if "
                  "that reeve-broker ran last, and else coordinator.hash=kafka; see "
                  "docs/broker/upgrade.md",
                  topic);
        rt->loop->has_failed = true;
    }
}

static void warn_of_kafka(const struct kcoordinators *rt, const char *topic)
{
    for (int32_t i = 0; i < rt->meta->brokers->brokers_n; i++) {
        if (!rt->meta->brokers->brokers[i].ours) {
            log_some(
                &rt->env->log, LOG_ERROR, LOG_ONE, 0,
                "broker %d is Apache Kafka, which does not know the former hash of %s: half of "
                "all ids find no coordinator; see docs/broker/upgrade.md",
                rt->meta->brokers->brokers[i].id, topic);
        }
    }
}

const struct kcluster_broker *kcoordinator_find(struct kcoordinator *c, struct slice id,
                                                int32_t *partition)
{
    struct kcoordinators *rt = c->rt;
    const struct ktopic *t = ktopics_get(&rt->meta->topics, slice_str(c->ops->topic));
    if (!t) {
        kauto_create_topic(rt->admin, slice_str(c->ops->topic));
        return NULL;
    }
    bool former_hash = kcoordinator_has_former_hash(c, t);
    if (former_hash) {
        warn_of_kafka(rt, c->ops->topic);
    }
    *partition = ktext_partition_by(former_hash, id, t->image->partitions_n);
    int32_t leader = t->image->partitions[*partition].leader;
    if (leader == rt->meta->self.id && t->partitions[*partition].state != KREPLICA_OPEN) {
        return NULL;
    }
    return kbrokers_find(rt->meta, leader);
}

// ---- writes -------------------------------------------------------------------------------------

struct kcoordinator_write {
    struct kappend append;
    TAILQ_ENTRY(kcoordinator_write) link;
    struct kcoordinator *of;
    struct arena mem;
    struct buf batch;
    uint64_t id;
    int16_t error; // why it could not begin
};

static void end_write(struct kcoordinator_write *w, int16_t error)
{
    kcoordinator_step(
        w->of, (struct kcoord_event){.type = KCOORD_WRITTEN, .write = w->id, .error = error});
    buf_fini(&w->batch);
    arena_fini(&w->mem);
    mem_free(w);
}

static void on_appended(struct kappend *a)
{
    end_write(a->owner, a->parts[0].error);
}

static void begin_write(struct kcoordinator *c, struct kaction *action)
{
    struct kcoordinators *rt = c->rt;
    struct kcoordinator_write *w = mem_alloc(sizeof(*w));
    *w = (struct kcoordinator_write){.of = c, .batch = action->write.batch, .id = action->write.id};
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
    w->append.done = on_appended;
    w->append.owner = w;
    bool waits = kappend_begin(&w->append);
    must(waits);
}

// ---- steps --------------------------------------------------------------------------------------

// Carries out the actions. If one is the response to the event's own REQUEST, it is returned.
static const void *step(struct kcoordinator *c, struct kcoord_event *ev)
{
    struct kcoordinators *rt = c->rt;
    const void *response = NULL;
    struct kcoord_out out;
    ev->now = rt->env->now;
    ev->wall = rt->env->wall;
    c->ops->step(c, ev, &out);
    for (size_t i = 0; i < out.n; i++) {
        struct kaction *a = &out.actions[i];
        if (a->type == KACTION_WRITE) {
            begin_write(c, a);
        } else if (a->type == KACTION_MARK) {
            kmarker_sender_add(rt, a);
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
        on_other_hash(rt, c->ops->topic);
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
    struct kcoordinators *rt = c->rt;
    for (struct kcoordinator_write *w; (w = TAILQ_FIRST(&c->refused));) {
        TAILQ_REMOVE(&c->refused, w, link);
        end_write(w, w->error);
    }
    struct mono at;
    if (c->ops->next_tick(c, &at)) {
        kloop_at(rt->loop, &c->tick, at);
    } else {
        kloop_cancel(rt->loop, &c->tick);
    }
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
    ktimer_init(&c->tick, on_tick, c);
    kreplicas_listen(rt->replicas, &c->listener);
}
