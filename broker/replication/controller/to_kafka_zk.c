// SPDX-License-Identifier: Apache-2.0
//
// Sends AlterPartition and ControlledShutdown to a controller of Apache Kafka in ZooKeeper mode. If
// it cannot be reached, the ISR is changed in the znodes.
#include "broker/metadata/brokers.h"
#include "broker/metadata/leaders.h"
#include "broker/replication/controller/to_znodes.h"
#include "broker/replication/replica/manager.h"

enum {
    ALTER_VERSION = 0, // every controller has it, and later versions need topic ids
    LEAVE_VERSION = 3,
    RETRY_MS = 200
};

// ---- responses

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
               kto_znodes_is_awaited(p, p->proposal.sent)) {
        p->proposal.untried = p->core.version;
        kisr_withdraw(p); // a proposed replica is not running
    }
}

static void on_altered(struct kpeers_call *c, const void *msg)
{
    struct kreplicas *rm = c->owner;
    const struct alter_partition_response *response = msg;
    rm->to_controller->target = -1;
    for (int32_t i = 0; response && i < response->topics_n; i++) {
        for (int32_t k = 0; k < response->topics[i].partitions_n; k++) {
            take_partition(rm, response->topics[i].topic_name, &response->topics[i].partitions[k]);
        }
    }
    kto_znodes_write(rm, &rm->to_controller->sent);
}

static void on_left(struct kpeers_call *c, const void *msg)
{
    struct kreplicas *rm = c->owner;
    const struct controlled_shutdown_response *response = msg;
    rm->to_controller->target = -1;
    if (response && !response->error_code && !response->remaining_partitions_n) {
        rm->to_controller->leaves = false;
        rm->to_controller->may_leave = true;
    } else {
        kloop_after(rm->loop, &rm->to_controller->retry, RETRY_MS);
    }
}

// ---- requests

static void send_alter_partition(struct kreplicas *rm)
{
    struct arena mem = {0};
    struct kqueued_change *c;
    size_t n = 0;
    TAILQ_FOREACH (c, &rm->to_controller->due, link) {
        n++;
    }
    struct alter_partition_request_topic *t = arena_zalloc(&mem, n * sizeof(*t));
    struct alter_partition_request_partition *p = arena_zalloc(&mem, n * sizeof(*p));
    struct alter_partition_request q = {
        .broker_id = rm->self, .broker_epoch = kbrokers_epoch_of(rm->meta, rm->self), .topics = t};
    TAILQ_FOREACH (c, &rm->to_controller->due, link) {
        const struct kcluster_partition *state = c->change->topic.partitions;
        struct kreplica *replica = kto_znodes_find_waiting(rm, c->change);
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
    TAILQ_CONCAT(&rm->to_controller->sent, &rm->to_controller->due, link);
    rm->to_controller->target = rm->meta->controller;
    rm->to_controller->call.done = on_altered;
    kpeers_request(rm->peers, rm->meta->controller, KAPI_alter_partition, ALTER_VERSION, &q,
                   &rm->to_controller->call);
    arena_fini(&mem);
}

static void propose_isr(struct kreplica *p, struct kcluster_change *change)
{
    kto_znodes_propose_isr(p, change, true);
}

static void run(struct kreplicas *rm)
{
    struct kto_controller *c = rm->to_controller;
    if (!kto_znodes_run(rm)) {
        return;
    }
    if (!TAILQ_EMPTY(&c->due)) {
        send_alter_partition(rm);
    } else if (!c->retry.place) {
        struct controlled_shutdown_request q = {rm->self, kbrokers_epoch_of(rm->meta, rm->self)};
        c->target = rm->meta->controller;
        c->call.done = on_left;
        kpeers_request(rm->peers, c->target, KAPI_controlled_shutdown, LEAVE_VERSION, &q, &c->call);
    }
}

const struct kcontroller_ops kto_kafka_zk = {.propose_isr = propose_isr,
                                             .run = run,
                                             .leave = kto_znodes_leave,
                                             .has_left = kto_znodes_has_left};
