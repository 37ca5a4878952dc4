// SPDX-License-Identifier: Apache-2.0
#include "broker/replica/to_controller.h"

#include "base/mem.h"
#include "broker/metadata/brokers.h"
#include "broker/metadata/leaders.h"
#include "broker/replica/manager.h"

enum {
    ALTER_VERSION = 0, // every controller has it, and later versions need topic ids
    LEAVE_VERSION = 3,
    RETRY_MS = 200
};

struct kqueued_change {
    TAILQ_ENTRY(kqueued_change) link;
    struct kcluster_change *change;
};

void kto_controller_init(struct kreplicas *rm)
{
    rm->to_controller.call = (struct kpeers_call){.use = KPEERS_TO_CONTROLLER, .owner = rm};
    rm->to_controller.target = -1;
    TAILQ_INIT(&rm->to_controller.due);
    TAILQ_INIT(&rm->to_controller.sent);
    TAILQ_INIT(&rm->to_controller.barred);
}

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

void kto_controller_fini(struct kreplicas *rm)
{
    drop(&rm->to_controller.due);
    drop(&rm->to_controller.sent);
    drop(&rm->to_controller.barred);
    kloop_cancel(rm->loop, &rm->to_controller.retry);
    kchange_cancel(rm->admin, &rm->to_controller.resignation);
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
bool kto_controller_alter(struct kreplica *p, struct kcluster_change *change)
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
    if (!barred && (!is_first || !kbrokers_have_kafka_controller(rm->meta))) {
        return false;
    }
    struct kqueued_changes *list = barred ? &rm->to_controller.barred : &rm->to_controller.due;
    struct kqueued_change *c = mem_zalloc(sizeof(*c));
    c->change = change;
    TAILQ_INSERT_TAIL(list, c, link);
    return true;
}

static void on_resigned(void *owner, const struct kcluster_update *result)
{
    (void)result;
    ((struct kreplicas *)owner)->to_controller.may_leave = true;
}

void kto_controller_leave(struct kreplicas *rm)
{
    if (!rm->meta->self.under_kafka) {
        rm->to_controller.leaves = true;
        return;
    }
    struct kcluster_change *change = kchange_message(rm->admin, KCLUSTER_RESIGN, SLICE_NULL);
    kchange_await(rm->admin, &rm->to_controller.resignation, change, on_resigned, rm);
    kchange_send(rm->admin, change);
}

bool kto_controller_has_left(const struct kreplicas *rm)
{
    return rm->to_controller.may_leave ||
           (!rm->meta->self.under_kafka && !rm->to_controller.leaves &&
            !kleaders_include_self(rm->meta));
}

// ---- responses

// Whether the replica still waits for the result of the change with this id.
static bool waits(const struct kreplica *p, uint64_t id)
{
    return p && p->proposal.list && p->proposal.change.id == id && p->core.role == KPART_LEADER &&
           p->core.proposes;
}

// Returns the replica if it still waits for the result of the change, or NULL.
static struct kreplica *find_waiting(const struct kreplicas *rm,
                                     const struct kcluster_change *change)
{
    struct kreplica *p = kreplica_get(rm, change->topic.name, change->partition);
    return waits(p, change->id) ? p : NULL;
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
        kisr_withdraw(p); // a proposed replica is not running
    }
}

// Writes the proposals that are still open to the znodes, and frees the others.
static void write_to_znodes(struct kreplicas *rm, struct kqueued_changes *all)
{
    for (struct kqueued_change *c; (c = TAILQ_FIRST(all));) {
        struct kcluster_change *change = take(all, c);
        if (find_waiting(rm, change)) {
            kchange_send(rm->admin, change);
        } else {
            kcluster_change_free(&change);
        }
    }
}

static void refuse_barred(struct kreplicas *rm)
{
    const struct kqueued_change *c;
    TAILQ_FOREACH (c, &rm->to_controller.barred, link) {
        struct kreplica *p = find_waiting(rm, c->change);
        if (p) {
            kisr_withdraw(p);
        }
    }
    drop(&rm->to_controller.barred);
}

static void on_altered(struct kpeers_call *c, const void *msg)
{
    struct kreplicas *rm = c->owner;
    const struct alter_partition_response *response = msg;
    rm->to_controller.target = -1;
    for (int32_t i = 0; response && i < response->topics_n; i++) {
        for (int32_t k = 0; k < response->topics[i].partitions_n; k++) {
            take_partition(rm, response->topics[i].topic_name, &response->topics[i].partitions[k]);
        }
    }
    write_to_znodes(rm, &rm->to_controller.sent);
}

static void on_left(struct kpeers_call *c, const void *msg)
{
    struct kreplicas *rm = c->owner;
    const struct controlled_shutdown_response *response = msg;
    rm->to_controller.target = -1;
    if (response && !response->error_code && !response->remaining_partitions_n) {
        rm->to_controller.leaves = false;
        rm->to_controller.may_leave = true;
    } else {
        kloop_after(rm->loop, &rm->to_controller.retry, RETRY_MS);
    }
}

// ---- requests

static void send_alter_partition(struct kreplicas *rm)
{
    struct arena mem = {0};
    struct kqueued_change *c;
    size_t n = 0;
    TAILQ_FOREACH (c, &rm->to_controller.due, link) {
        n++;
    }
    struct alter_partition_request_topic *t = arena_zalloc(&mem, n * sizeof(*t));
    struct alter_partition_request_partition *p = arena_zalloc(&mem, n * sizeof(*p));
    struct alter_partition_request q = {
        .broker_id = rm->self, .broker_epoch = kbrokers_epoch_of(rm->meta, rm->self), .topics = t};
    TAILQ_FOREACH (c, &rm->to_controller.due, link) {
        const struct kcluster_partition *state = c->change->topic.partitions;
        struct kreplica *replica = find_waiting(rm, c->change);
        if (!replica) {
            continue;
        }
        replica->proposal.sent = c->change->id;
        struct alter_partition_request_partition *to = &p[q.topics_n];
        *to = (struct alter_partition_request_partition){
            .partition_index = c->change->partition,
            .leader_epoch = state->leader_epoch,
            .new_isr = kcluster_ids_copy(&mem, state->isr, state->isr_n),
            .new_isr_n = state->isr_n,
            .partition_epoch = state->version};
        t[q.topics_n++] = (struct alter_partition_request_topic){
            .topic_name = c->change->topic.name, .partitions = to, .partitions_n = 1};
    }
    TAILQ_CONCAT(&rm->to_controller.sent, &rm->to_controller.due, link);
    rm->to_controller.target = rm->meta->controller;
    rm->to_controller.call.done = on_altered;
    kpeers_request(rm->peers, rm->meta->controller, KAPI_alter_partition, ALTER_VERSION, &q,
                   &rm->to_controller.call);
    arena_fini(&mem);
}

void kto_controller_run(struct kreplicas *rm)
{
    struct kto_controller *c = &rm->to_controller;
    refuse_barred(rm);
    if (c->target >= 0 && c->target != rm->meta->controller) {
        kpeers_disconnect(rm->peers, c->target, KPEERS_TO_CONTROLLER);
    }
    if (c->target >= 0 || kloop_is_stopping(rm->loop) || (TAILQ_EMPTY(&c->due) && !c->leaves)) {
        return;
    }
    if (!kbrokers_have_kafka_controller(rm->meta)) {
        write_to_znodes(rm, &c->due);
        if (c->leaves) {
            c->leaves = false;
            kchange_send(rm->admin, kcluster_change_new(KCLUSTER_RESIGN, 0));
        }
    } else if (!TAILQ_EMPTY(&c->due)) {
        send_alter_partition(rm);
    } else if (!c->retry.place) {
        struct controlled_shutdown_request q = {rm->self, kbrokers_epoch_of(rm->meta, rm->self)};
        c->target = rm->meta->controller;
        c->call.done = on_left;
        kpeers_request(rm->peers, c->target, KAPI_controlled_shutdown, LEAVE_VERSION, &q, &c->call);
    }
}
