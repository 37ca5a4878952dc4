// SPDX-License-Identifier: Apache-2.0
#include "broker/replica/to_controller.h"

#include "base/mem.h"
#include "broker/metadata/brokers.h"
#include "broker/metadata/leaders.h"
#include "broker/replica/manager.h"

enum {
    ALTER_VERSION = 0, // names topics, as later ones do not, and every controller has it
    LEAVE_VERSION = 3,
    AGAIN_MS = 200
};

struct kcall {
    TAILQ_ENTRY(kcall) link;
    struct kcluster_change *ask;
};

void kto_controller_init(struct kreplicas *rm)
{
    rm->to_controller.call = (struct kpeers_call){.use = KPEERS_TO_CONTROLLER, .owner = rm};
    rm->to_controller.asked = -1;
    TAILQ_INIT(&rm->to_controller.due);
    TAILQ_INIT(&rm->to_controller.sent);
    TAILQ_INIT(&rm->to_controller.barred);
}

// Takes the ask out of its list.
static struct kcluster_change *take(struct kcall_list *from, struct kcall *c)
{
    struct kcluster_change *ask = c->ask;
    TAILQ_REMOVE(from, c, link);
    mem_free(c);
    return ask;
}

static void drop(struct kcall_list *all)
{
    for (struct kcall *c; (c = TAILQ_FIRST(all));) {
        struct kcluster_change *ask = take(all, c);
        kcluster_change_free(&ask);
    }
}

void kto_controller_fini(struct kreplicas *rm)
{
    drop(&rm->to_controller.due);
    drop(&rm->to_controller.sent);
    drop(&rm->to_controller.barred);
    kloop_cancel(rm->loop, &rm->to_controller.again);
}

// ---- the controller

// Whether a proposal adds a replica that deletes its log, or is about to. A reassignment ends in
// two writes, and between them the replicas that go still fetch.
static bool adds_outgoing(const struct kreplica *p, const struct kcluster_partition *wanted)
{
    const struct kcluster_partition *is = kleaders_latest(p->topic, p->index),
                                    *of = &p->topic->image->partitions[p->index];
    bool ends = true, adds = false;
    for (int32_t i = 0; i < of->replicas_n; i++) {
        ends &= kcluster_ids_have(is->isr, is->isr_n, of->replicas[i]) ||
                kcluster_ids_have(of->removing, of->removing_n, of->replicas[i]);
    }
    for (int32_t i = 0; i < wanted->isr_n; i++) {
        int32_t id = wanted->isr[i];
        adds |= !kcluster_ids_have(is->isr, is->isr_n, id) &&
                (ends || !kcluster_ids_have(of->replicas, of->replicas_n, id));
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
bool kto_controller_alter(struct kreplica *p, struct kcluster_change *ask)
{
    struct kreplicas *rm = p->rm;
    int32_t version = ask->topic.partitions->version;
    bool is_first = version >= p->proposal.untried;
    bool barred = adds_outgoing(p, ask->topic.partitions);
    // A follower that has started again since it caught up may have lost its records.
    int32_t brokers_version = (int32_t)rm->meta->brokers->number;
    p->proposal.brokers_version = is_first ? brokers_version : p->proposal.brokers_version;
    ask->brokers_version = adds_replica(p) ? p->proposal.brokers_version : -1;
    bool is_outdated = ask->brokers_version >= 0 && ask->brokers_version != brokers_version;
    if ((barred || is_outdated) && !is_first) {
        // An earlier attempt may still take effect, so the proposal cannot be withdrawn. Writing
        // the present ISR again ends it, because either write gives the partition a new version.
        kisr_put_state(p, false, ask);
        ask->brokers_version = -1;
        barred = false;
    }
    ask->topic.version = p->topic->image->version;
    p->proposal.untried = version + !barred;
    if (!barred && (!is_first || !kbrokers_have_kafka_controller(rm->meta))) {
        return false;
    }
    struct kcall_list *list = barred ? &rm->to_controller.barred : &rm->to_controller.due;
    struct kcall *c = mem_zalloc(sizeof(*c));
    c->ask = ask;
    TAILQ_INSERT_TAIL(list, c, link);
    return true;
}

void kto_controller_leave(struct kreplicas *rm)
{
    rm->to_controller.leaves = true;
}

bool kto_controller_has_left(const struct kreplicas *rm)
{
    return rm->to_controller.may_leave ||
           (!rm->to_controller.leaves && !kleaders_include_self(rm->meta));
}

// ---- answers

static void refuse(struct kreplica *p)
{
    kisr_forget(p);
    kreplica_step(
        p, (struct kpart_event){.type = KPART_ISR_RESULT, .isr_result.epoch = p->core.epoch});
}

// Whether the partition still waits for the answer to the ask with this id.
static bool waits(const struct kreplica *p, uint64_t ask)
{
    return p && p->proposal.list && p->proposal.change.id == ask && p->core.role == KPART_LEADER &&
           p->core.proposes;
}

// Returns the replica if it still waits for the result of the change, or NULL.
static struct kreplica *find_waiting(const struct kreplicas *rm, const struct kcluster_change *ask)
{
    struct kreplica *p = kreplica_get(rm, ask->topic.name, ask->partition);
    return waits(p, ask->id) ? p : NULL;
}

static void take_partition(struct kreplicas *rm, struct slice topic,
                           const struct alter_partition_response_partition *from)
{
    struct kreplica *p = kreplica_get(rm, topic, from->partition_index);
    if (p && !from->error_code) {
        kleaders_update(p->topic, p->index, rm->self,
                        (struct kcluster_partition){.leader = from->leader_id,
                                                    .leader_epoch = from->leader_epoch,
                                                    .version = from->partition_epoch,
                                                    .isr = from->isr,
                                                    .isr_n = from->isr_n});
        kreplica_update(p);
    } else if (p && from->error_code == KERR_OPERATION_NOT_ATTEMPTED &&
               waits(p, p->proposal.sent)) {
        p->proposal.untried = p->core.version;
        refuse(p); // a replica in it does not run
    }
}

// Proposals that are still open go the other way: into the znodes.
static void give_back(struct kreplicas *rm, struct kcall_list *all)
{
    for (struct kcall *c; (c = TAILQ_FIRST(all));) {
        struct kcluster_change *ask = take(all, c);
        if (find_waiting(rm, ask)) {
            kchange_send(rm->admin, ask);
        } else {
            kcluster_change_free(&ask);
        }
    }
}

static void refuse_barred(struct kreplicas *rm)
{
    const struct kcall *c;
    TAILQ_FOREACH (c, &rm->to_controller.barred, link) {
        struct kreplica *p = find_waiting(rm, c->ask);
        if (p) {
            refuse(p);
        }
    }
    drop(&rm->to_controller.barred);
}

static void on_altered(struct kpeers_call *c, const void *answer)
{
    struct kreplicas *rm = c->owner;
    const struct alter_partition_response *a = answer;
    rm->to_controller.asked = -1;
    for (int32_t i = 0; a && i < a->topics_n; i++) {
        for (int32_t k = 0; k < a->topics[i].partitions_n; k++) {
            take_partition(rm, a->topics[i].topic_name, &a->topics[i].partitions[k]);
        }
    }
    give_back(rm, &rm->to_controller.sent);
}

static void on_left(struct kpeers_call *c, const void *answer)
{
    struct kreplicas *rm = c->owner;
    const struct controlled_shutdown_response *a = answer;
    rm->to_controller.asked = -1;
    if (a && !a->error_code && !a->remaining_partitions_n) {
        rm->to_controller.leaves = false;
        rm->to_controller.may_leave = true;
    } else {
        kloop_after(rm->loop, &rm->to_controller.again, AGAIN_MS);
    }
}

// ---- requests

static void ask_alter(struct kreplicas *rm)
{
    struct arena mem = {0};
    struct kcall *c;
    size_t n = 0;
    TAILQ_FOREACH (c, &rm->to_controller.due, link) {
        n++;
    }
    struct alter_partition_request_topic *t = arena_zalloc(&mem, n * sizeof(*t));
    struct alter_partition_request_partition *p = arena_zalloc(&mem, n * sizeof(*p));
    struct alter_partition_request q = {
        .broker_id = rm->self, .broker_epoch = kbrokers_epoch_of(rm->meta, rm->self), .topics = t};
    TAILQ_FOREACH (c, &rm->to_controller.due, link) {
        const struct kcluster_partition *is = c->ask->topic.partitions;
        struct kreplica *of = find_waiting(rm, c->ask);
        if (!of) {
            continue;
        }
        of->proposal.sent = c->ask->id;
        struct alter_partition_request_partition *to = &p[q.topics_n];
        *to = (struct alter_partition_request_partition){
            .partition_index = c->ask->partition,
            .leader_epoch = is->leader_epoch,
            .new_isr = kcluster_ids_copy(&mem, is->isr, is->isr_n),
            .new_isr_n = is->isr_n,
            .partition_epoch = is->version};
        t[q.topics_n++] = (struct alter_partition_request_topic){
            .topic_name = c->ask->topic.name, .partitions = to, .partitions_n = 1};
    }
    TAILQ_CONCAT(&rm->to_controller.sent, &rm->to_controller.due, link);
    rm->to_controller.asked = rm->meta->controller;
    rm->to_controller.call.done = on_altered;
    kpeers_request(rm->peers, rm->meta->controller, KAPI_alter_partition, ALTER_VERSION, &q,
                   &rm->to_controller.call);
    arena_fini(&mem);
}

void kto_controller_run(struct kreplicas *rm)
{
    struct kto_controller *c = &rm->to_controller;
    refuse_barred(rm);
    if (c->asked >= 0 && c->asked != rm->meta->controller) {
        kpeers_disconnect(rm->peers, c->asked, KPEERS_TO_CONTROLLER);
    }
    if (c->asked >= 0 || kloop_is_stopping(rm->loop) || (TAILQ_EMPTY(&c->due) && !c->leaves)) {
        return;
    }
    if (!kbrokers_have_kafka_controller(rm->meta)) {
        give_back(rm, &c->due);
        if (c->leaves) {
            c->leaves = false;
            kchange_send(rm->admin, kcluster_change_new(KCLUSTER_RESIGN, 0));
        }
    } else if (!TAILQ_EMPTY(&c->due)) {
        ask_alter(rm);
    } else if (!c->again.place) {
        struct controlled_shutdown_request q = {rm->self, kbrokers_epoch_of(rm->meta, rm->self)};
        c->asked = rm->meta->controller;
        c->call.done = on_left;
        kpeers_request(rm->peers, c->asked, KAPI_controlled_shutdown, LEAVE_VERSION, &q, &c->call);
    }
}
