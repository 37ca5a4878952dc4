// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/controller/from_controller.h"

#include "broker/metadata/brokers.h"
#include "broker/metadata/leaders.h"
#include "broker/metadata/rules.h"
#include "broker/replication/controller/to_controller.h"
#include "broker/replication/replica/manager.h"

// Kafka: KafkaApis, isBrokerEpochStale; ReplicaManager, controllerEpoch. A request may be meant for
// a former registration of this broker, or come from a controller that was deposed.
int16_t kfrom_controller_check_sender(struct kreplicas *rm, int32_t controller, int32_t epoch,
                                      int64_t broker_epoch)
{
    const struct kcluster_broker *self = kbrokers_find(rm->meta, rm->self);
    const struct kcluster_broker *from = kbrokers_find(rm->meta, controller);
    if (!from || from->is_reeve || from == self || !krules_of(rm->meta)->is_a_broker) {
        return KERR_CLUSTER_AUTHORIZATION_FAILED;
    }
    if (self && broker_epoch >= 0 && broker_epoch < self->epoch) {
        return KERR_STALE_BROKER_EPOCH;
    }
    if (epoch < rm->to_controller->epoch) {
        return KERR_STALE_CONTROLLER_EPOCH;
    }
    rm->to_controller->epoch = epoch;
    return KERR_NONE;
}

int16_t kfrom_controller_take_state(struct kreplicas *rm,
                                    const struct leader_and_isr_request_topic *t,
                                    const struct leader_and_isr_request_partition *from)
{
    struct kreplica *p = kreplica_require(rm, t->topic_name, from->partition_index);
    if (!p || (!ktopic_id_is_null(&t->topic_id) &&
               memcmp(p->topic->image->id, t->topic_id.bytes, sizeof(t->topic_id.bytes)) != 0)) {
        return KERR_NONE; // a metadata update will bring the partition
    }
    if (p->state == KREPLICA_OFFLINE) {
        return KERR_KAFKA_STORAGE_ERROR; // the controller chooses another leader
    }
    struct ktopic_partition *state = &p->topic->partitions[p->index];
    // Requests come in order, so this one ends an earlier stop even in the same epoch.
    if (state->stopped && from->leader_epoch >= state->until &&
        kcluster_ids_have(from->replicas, from->replicas_n, rm->self)) {
        state->stopped = false;
    }
    kleaders_update(p->topic, p->index, rm->self,
                    (struct kcluster_partition){.leader = from->leader,
                                                .leader_epoch = from->leader_epoch,
                                                .version = from->partition_epoch,
                                                .replicas = from->replicas,
                                                .replicas_n = from->replicas_n,
                                                .isr = from->isr,
                                                .isr_n = from->isr_n});
    kreplica_update(p);
    return kcondition_is_offline(p) ? KERR_KAFKA_STORAGE_ERROR : KERR_NONE;
}

int16_t kfrom_controller_stop(struct kreplicas *rm, struct slice topic, int32_t index,
                              int32_t epoch, bool deletes)
{
    struct kreplica *p = kreplica_require(rm, topic, index);
    if (!p) {
        return KERR_NONE;
    }
    if (p->state == KREPLICA_OFFLINE) {
        return KERR_KAFKA_STORAGE_ERROR;
    }
    // A negative epoch is always obeyed: the topic is being deleted, or the epoch is not known.
    if (epoch >= 0 && epoch < p->core.epoch) {
        return KERR_FENCED_LEADER_EPOCH;
    }
    struct ktopic_partition *state = &p->topic->partitions[index];
    state->stopped = true;
    state->deletes = deletes;
    state->until = epoch >= 0    ? epoch
                   : epoch == -2 ? INT32_MAX
                                 : kleaders_latest(p->topic, p->index)->leader_epoch;
    if (deletes && epoch == -2) {
        kreaper_on_stop(rm->remote, p->topic, index);
    }
    kreplica_update(p);
    return KERR_NONE;
}

bool kfrom_controller_has_stopped(const struct kreplicas *rm,
                                  const struct stop_replica_response_partition_error *e)
{
    const struct kreplica *p =
        e->error_code ? NULL : kreplica_get(rm, e->topic_name, e->partition_index);
    return !p || kreplica_is_closed(p) || kleaders_in_force(p->topic, p->index);
}

// Kafka's controller stops the replicas of a broker that has lost its session, and then starts them
// by LeaderAndIsr. If a reeve-broker becomes the controller in between, that request never comes.
void kfrom_controller_on_change(struct kreplicas *rm)
{
    bool restarts = rm->meta->controller >= 0 && !krules_of(rm->meta)->sends_requests &&
                    rm->loop->phase == KPHASE_RUNNING;
    struct kreplica *p;
    TAILQ_FOREACH (p, &rm->all, link) {
        struct ktopic_partition *state = &p->topic->partitions[p->index];
        if (restarts && state->stopped && !state->deletes) {
            state->stopped = false;
            kreplica_update(p);
        } else if (p->condition.report) { // the report depends on the kind of controller
            kcondition_review(p);
        }
    }
}
