// SPDX-License-Identifier: Apache-2.0
#include "broker/server/isr.h"

#include "broker/server/partitions.h"
#include "broker/server/server.h"

enum { AGAIN_MS = 500 };

static void move(struct kpartition *p, struct kproposals *to)
{
    if (p->proposal.list) {
        TAILQ_REMOVE(p->proposal.list, p, proposal.link);
    }
    p->proposal.list = to;
    if (to) {
        TAILQ_INSERT_TAIL(to, p, proposal.link);
    }
}

void kisr_forget(struct kpartition *p)
{
    kchange_cancel(p->b, &p->proposal.change);
    move(p, NULL);
}

// Without an error, the new state of the partition follows or has come.
static void on_result(void *owner, const struct kcluster_news *result)
{
    struct kpartition *p = owner;
    struct kbroker *b = p->b;
    move(p, result->error ? &b->isr.failed : NULL);
    if (result->error && !b->isr.again.place) {
        kloop_after(&b->loop, &b->isr.again, AGAIN_MS);
    }
}

void kisr_propose(struct kbroker *b, struct kpartition *p)
{
    struct kcluster_ask *a = kadmin_make_ask(b, KCLUSTER_ALTER_ISR, p->topic->is->name);
    struct kcluster_partition *is = arena_zalloc(&a->mem, sizeof(*is));
    int32_t *isr = arena_alloc(&a->mem, (size_t)p->core.replicas_n * sizeof(*isr));
    for (int32_t i = 0; i < p->core.replicas_n; i++) {
        if (p->core.replicas[i].proposed) {
            isr[is->isr_n++] = p->core.replicas[i].id;
        }
    }
    is->leader = b->self.id;
    is->leader_epoch = p->core.epoch;
    is->version = p->core.version;
    is->isr = isr;
    a->topic.partitions = is;
    a->topic.partitions_n = 1;
    a->partition = p->index;
    kchange_await(b, &p->proposal.change, a, on_result, p);
    move(p, &b->isr.asked);
    if (!kcalls_alter(b, a)) {
        kadmin_send(b, a);
    }
}

// A newer version ends a proposal, whatever it says: a change of the old one cannot succeed.
void kisr_on_decision(struct kbroker *b, struct kpartition *p, const struct kcluster_partition *is)
{
    if (is->leader_epoch == p->core.epoch && is->version > p->core.version) {
        kisr_forget(p);
        kpartition_step(b, p,
                        (struct kpart_event){.type = KPART_ANSWERED,
                                             .answered = {.epoch = is->leader_epoch,
                                                          .accepted = true,
                                                          .version = is->version,
                                                          .isr = is->isr,
                                                          .isr_n = is->isr_n}});
    }
}

static void on_timer(void *owner)
{
    struct kbroker *b = owner;
    for (struct kpartition *p; (p = TAILQ_FIRST(&b->isr.failed));) {
        kisr_propose(b, p);
    }
}

static void check(struct kbroker *b, struct kpartition *p)
{
    for (int32_t i = 0; i < p->core.replicas_n; i++) {
        const struct kpart_replica *r = &p->core.replicas[i];
        if (!r->in_sync && !kbrokers_find(b, r->id)) {
            kpartition_step(b, p, (struct kpart_event){.type = KPART_GONE, .broker = r->id});
        }
    }
    kpartition_step(b, p, (struct kpart_event){.type = KPART_TICK});
}

void kisr_check(struct kbroker *b)
{
    size_t at = 0;
    for (const struct ktopic *t; (t = ktopics_next(&b->topics, &at));) {
        for (int32_t i = 0; i < t->replicas_n; i++) {
            struct kpartition *p = t->replicas[i];
            if (p->core.role == KPART_LEADER && p->core.replicas_n > 1) {
                check(b, p);
            }
        }
    }
}

static void on_lag_timer(void *owner)
{
    struct kbroker *b = owner;
    kisr_check(b);
    kloop_after(&b->loop, &b->isr.lag, b->set->replica_lag_ms / 2);
}

void kisr_init(struct kbroker *b)
{
    TAILQ_INIT(&b->isr.asked);
    TAILQ_INIT(&b->isr.failed);
    ktimer_init(&b->isr.again, on_timer, b);
    ktimer_init(&b->isr.lag, on_lag_timer, b);
    kloop_after(&b->loop, &b->isr.lag, b->set->replica_lag_ms / 2);
}
