// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/controller/to_znodes.h"

#include "base/mem.h"
#include "broker/metadata/leaders.h"
#include "broker/replication/controller/reports.h"
#include "broker/replication/replica/manager.h"

// Takes the change out of its list.
static struct kcluster_change *take(struct kqueued_changes *from, struct kqueued_change *c)
{
    struct kcluster_change *change = c->change;
    TAILQ_REMOVE(from, c, link);
    mem_free(c);
    return change;
}

static void drop(struct kqueued_changes *all)
{
    for (struct kqueued_change *c; (c = TAILQ_FIRST(all));) {
        struct kcluster_change *change = take(all, c);
        kcluster_change_free(&change);
    }
}

void kto_znodes_fini(struct kreplicas *rm)
{
    drop(&rm->to_controller->due);
    drop(&rm->to_controller->sent);
    drop(&rm->to_controller->barred);
}

// ---- proposals

// Whether a proposal adds a replica that deletes its log, or is about to. A reassignment ends in
// two writes, and between them the removed replicas still fetch.
static bool adds_outgoing(const struct kreplica *p, const struct kcluster_partition *wanted)
{
    const struct kcluster_partition *state = kleaders_latest(p->topic, p->index);
    const struct kcluster_partition *image = &p->topic->image->partitions[p->index];
    bool ends = true, adds = false;
    for (int32_t i = 0; i < image->replicas_n; i++) {
        ends &= kcluster_ids_have(state->isr, state->isr_n, image->replicas[i]) ||
                kcluster_ids_have(image->removing, image->removing_n, image->replicas[i]);
    }
    for (int32_t i = 0; i < wanted->isr_n; i++) {
        int32_t id = wanted->isr[i];
        adds |= !kcluster_ids_have(state->isr, state->isr_n, id) &&
                (ends || !kcluster_ids_have(image->replicas, image->replicas_n, id));
    }
    return adds;
}

static bool adds_replica(const struct kreplica *p)
{
    bool adds = false;
    for (int32_t i = 0; i < p->core.replicas_n; i++) {
        adds |= p->core.replicas[i].proposed && !p->core.replicas[i].in_sync;
    }
    return adds;
}

// A proposal is sent only once for each version of a partition, and is written into the znode after
// that. So a refusal by the controller means that no attempt has taken effect.
void kto_znodes_propose_isr(struct kreplica *p, struct kcluster_change *change, bool asks_first)
{
    struct kreplicas *rm = p->rm;
    int32_t version = change->topic.partitions->version;
    bool is_first = version >= p->proposal.untried;
    bool barred = adds_outgoing(p, change->topic.partitions);
    // A follower that has restarted since it caught up may have lost its records.
    int32_t brokers_version = (int32_t)rm->meta->brokers->number;
    p->proposal.brokers_version = is_first ? brokers_version : p->proposal.brokers_version;
    change->brokers_version = adds_replica(p) ? p->proposal.brokers_version : -1;
    bool is_outdated = change->brokers_version >= 0 && change->brokers_version != brokers_version;
    if ((barred || is_outdated) && !is_first) {
        // An earlier attempt may still take effect, so the proposal cannot be withdrawn. Writing
        // the present ISR again ends it, because either write gives the partition a new version.
        kisr_put_state(p, false, change);
        change->brokers_version = -1;
        barred = false;
    }
    change->topic.version = p->topic->image->version;
    p->proposal.untried = version + !barred;
    if (!barred && (!is_first || !asks_first)) {
        kchange_send(rm->admin, change);
        return;
    }
    struct kqueued_changes *list = barred ? &rm->to_controller->barred : &rm->to_controller->due;
    struct kqueued_change *c = mem_zalloc(sizeof(*c));
    c->change = change;
    TAILQ_INSERT_TAIL(list, c, link);
}

bool kto_znodes_is_awaited(const struct kreplica *p, uint64_t id)
{
    return p && p->proposal.list && p->proposal.change.id == id && p->core.role == KPART_LEADER &&
           p->core.proposes;
}

struct kreplica *kto_znodes_find_waiting(const struct kreplicas *rm,
                                         const struct kcluster_change *change)
{
    struct kreplica *p = kreplica_get(rm, change->topic.name, change->partition);
    return kto_znodes_is_awaited(p, change->id) ? p : NULL;
}

void kto_znodes_write(struct kreplicas *rm, struct kqueued_changes *all)
{
    for (struct kqueued_change *c; (c = TAILQ_FIRST(all));) {
        struct kcluster_change *change = take(all, c);
        if (kto_znodes_find_waiting(rm, change)) {
            kchange_send(rm->admin, change);
        } else {
            kcluster_change_free(&change);
        }
    }
}

static void refuse_barred(struct kreplicas *rm)
{
    const struct kqueued_change *c;
    TAILQ_FOREACH (c, &rm->to_controller->barred, link) {
        struct kreplica *p = kto_znodes_find_waiting(rm, c->change);
        if (p) {
            kisr_withdraw(p);
        }
    }
    drop(&rm->to_controller->barred);
}

// ---- the stop, and rounds

void kto_znodes_leave(struct kreplicas *rm)
{
    rm->to_controller->leaves = true;
}

bool kto_znodes_has_left(const struct kreplicas *rm)
{
    return rm->to_controller->may_leave ||
           (!rm->to_controller->leaves && !kleaders_include_self(rm->meta));
}

bool kto_znodes_run(struct kreplicas *rm)
{
    struct kto_controller *c = rm->to_controller;
    kreports_run(rm);
    refuse_barred(rm);
    if (c->target >= 0 && c->target != rm->meta->controller) {
        kpeers_disconnect(rm->peers, c->target, KPEERS_TO_CONTROLLER);
    }
    return c->target < 0 && !kloop_is_stopping(rm->loop) && (!TAILQ_EMPTY(&c->due) || c->leaves);
}
