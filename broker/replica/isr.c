// SPDX-License-Identifier: Apache-2.0
#include "broker/replica/isr.h"
#include "broker/metadata/brokers.h"
#include "broker/replica/manager.h"

enum { AGAIN_MS = 500 };

static void move(struct kreplica *p, struct kproposals *to)
{
    if (p->proposal.list) {
        TAILQ_REMOVE(p->proposal.list, p, proposal.link);
    }
    p->proposal.list = to;
    if (to) {
        TAILQ_INSERT_TAIL(to, p, proposal.link);
    }
}

void kisr_forget(struct kreplica *p)
{
    kchange_cancel(p->rm->admin, &p->proposal.change);
    move(p, NULL);
}

// Without an error, the new state of the partition follows or has come.
static void on_result(void *owner, const struct kcluster_update *result)
{
    struct kreplica *p = owner;
    struct kreplicas *rm = p->rm;
    move(p, result->error ? &rm->isr.failed : NULL);
    if (result->error && !rm->isr.again.place) {
        kloop_after(rm->loop, &rm->isr.again, AGAIN_MS);
    }
}

void kisr_put_state(const struct kreplica *p, bool proposed, struct kcluster_change *change)
{
    struct kcluster_partition *is = arena_alloc(&change->mem, sizeof(*is));
    int32_t *isr = arena_alloc(&change->mem, (size_t)p->core.replicas_n * sizeof(*isr));
    *is = (struct kcluster_partition){.leader = p->rm->self,
                                      .leader_epoch = p->core.epoch,
                                      .version = p->core.version,
                                      .isr = isr};
    for (int32_t i = 0; i < p->core.replicas_n; i++) {
        if (proposed ? p->core.replicas[i].proposed : p->core.replicas[i].in_sync) {
            isr[is->isr_n++] = p->core.replicas[i].id;
        }
    }
    change->topic.partitions = is;
    change->topic.partitions_n = 1;
    change->partition = p->index;
}

void kisr_propose(struct kreplica *p)
{
    struct kcluster_change *a =
        kchange_message(p->rm->admin, KCLUSTER_ALTER_ISR, p->topic->image->name);
    kisr_put_state(p, true, a);
    kchange_await(p->rm->admin, &p->proposal.change, a, on_result, p);
    move(p, &p->rm->isr.asked);
    if (!kto_controller_alter(p, a)) {
        kchange_send(p->rm->admin, a);
    }
}

// A newer version ends a proposal, whatever it says: a change of the old one cannot succeed.
void kisr_on_decision(struct kreplica *p, const struct kcluster_partition *is)
{
    if (is->leader_epoch == p->core.epoch && is->version > p->core.version) {
        kisr_forget(p);
        kreplica_step(p, (struct kpart_event){.type = KPART_ISR_RESULT,
                                              .isr_result = {.epoch = is->leader_epoch,
                                                             .accepted = true,
                                                             .version = is->version,
                                                             .isr = is->isr,
                                                             .isr_n = is->isr_n}});
    }
}

static void on_timer(void *owner)
{
    struct kreplicas *rm = owner;
    for (struct kreplica *p; (p = TAILQ_FIRST(&rm->isr.failed));) {
        kisr_propose(p);
    }
}

static void check(struct kreplica *p)
{
    for (int32_t i = 0; i < p->core.replicas_n; i++) {
        const struct kpart_replica *r = &p->core.replicas[i];
        if (!r->in_sync && !kbrokers_find(p->rm->meta, r->id)) {
            kreplica_step(p, (struct kpart_event){.type = KPART_GONE, .broker = r->id});
        }
    }
    kreplica_step(p, (struct kpart_event){.type = KPART_TICK});
}

void kisr_check(struct kreplicas *rm)
{
    size_t at = 0;
    for (const struct ktopic *t; (t = ktopics_next(&rm->meta->topics, &at));) {
        for (int32_t i = 0; i < t->replicas_n; i++) {
            struct kreplica *p = t->replicas[i];
            if (p->core.role == KPART_LEADER && p->core.replicas_n > 1) {
                check(p);
            }
        }
    }
}

static void on_lag_timer(void *owner)
{
    struct kreplicas *rm = owner;
    kisr_check(rm);
    kloop_after(rm->loop, &rm->isr.lag, rm->set->replica_lag_ms / 2);
}

void kisr_init(struct kreplicas *rm)
{
    TAILQ_INIT(&rm->isr.asked);
    TAILQ_INIT(&rm->isr.failed);
    ktimer_init(&rm->isr.again, on_timer, rm);
    ktimer_init(&rm->isr.lag, on_lag_timer, rm);
    kloop_after(rm->loop, &rm->isr.lag, rm->set->replica_lag_ms / 2);
}
