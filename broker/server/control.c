// SPDX-License-Identifier: Apache-2.0
#include "broker/server/control.h"

#include "base/mem.h"
#include "broker/server/partitions.h"
#include "broker/server/server.h"

void kcontrol_rule(struct kbroker *b, struct kpartition *p, struct kcluster_partition is)
{
    kleaders_update(p->topic, p->index, b->self.id, is);
    kpartition_update(b, p);
}

// ---- who may say so

// Kafka: KafkaApis, isBrokerEpochStale; ReplicaManager, controllerEpoch. A request may be meant for
// a former registration of this broker, or come from a controller that was deposed.
static int16_t check_sender(struct kbroker *b, int32_t controller, int32_t epoch,
                            int64_t broker_epoch)
{
    const struct kcluster_broker *self = kbrokers_find(b, b->self.id);
    const struct kcluster_broker *from = kbrokers_find(b, controller);
    if (!from || from->ours || from == self) {
        return KERR_CLUSTER_AUTHORIZATION_FAILED;
    }
    if (self && broker_epoch >= 0 && broker_epoch < self->epoch) {
        return KERR_STALE_BROKER_EPOCH;
    }
    if (epoch < b->control.epoch) {
        return KERR_STALE_CONTROLLER_EPOCH;
    }
    b->control.epoch = epoch;
    return KERR_NONE;
}

struct kpartition *kcontrol_find(const struct kbroker *b, struct slice topic, int32_t index)
{
    const struct ktopic *t = ktopics_get(&b->topics, topic);
    bool there = t && index >= 0 && index < t->replicas_n && index < t->is->partitions_n;
    return there ? t->replicas[index] : NULL;
}

// ---- UpdateMetadata

// The news of the cluster have all that it says.
void kserve_update_metadata(struct kbroker *b, struct krequest *r)
{
    const struct update_metadata_request *q = r->msg;
    struct update_metadata_response *a = krequest_make(r, &kmsg_update_metadata_response, 1);
    a->error_code = check_sender(b, q->controller_id, q->controller_epoch, q->broker_epoch);
    krequest_answer(b, r, a);
}

// ---- LeaderAndIsr

static int16_t take_decision(struct kbroker *b, const struct leader_and_isr_request_topic *t,
                             const struct leader_and_isr_request_partition *from)
{
    struct kpartition *p = kcontrol_find(b, t->topic_name, from->partition_index);
    if (!p || (!ktopic_id_is_null(&t->topic_id) &&
               memcmp(p->topic->is->id, t->topic_id.bytes, sizeof(t->topic_id.bytes)) != 0)) {
        return KERR_NONE; // the news will bring it
    }
    if (p->state == KPARTITION_BROKEN) {
        return KERR_KAFKA_STORAGE_ERROR; // the controller chooses another leader
    }
    struct ktopic_partition *state = &p->topic->partitions[p->index];
    // Requests come in order, so this one ends an earlier stop even in the same epoch.
    if (state->stopped && from->leader_epoch >= state->until &&
        kcluster_ids_have(from->replicas, from->replicas_n, b->self.id)) {
        state->stopped = false;
    }
    kcontrol_rule(b, p,
                  (struct kcluster_partition){.leader = from->leader,
                                              .leader_epoch = from->leader_epoch,
                                              .version = from->partition_epoch,
                                              .replicas = from->replicas,
                                              .replicas_n = from->replicas_n,
                                              .isr = from->isr,
                                              .isr_n = from->isr_n});
    return kcondition_is_offline(b, p) ? KERR_KAFKA_STORAGE_ERROR : KERR_NONE;
}

void kserve_leader_and_isr(struct kbroker *b, struct krequest *r)
{
    const struct leader_and_isr_request *q = r->msg;
    struct leader_and_isr_response *a = krequest_make(r, &kmsg_leader_and_isr_response, 1);
    a->error_code = check_sender(b, q->controller_id, q->controller_epoch, q->broker_epoch);
    int32_t all = 0;
    for (int32_t i = 0; i < q->topic_states_n; i++) {
        all += q->topic_states[i].partition_states_n;
    }
    // The answer has them by name up to version 4, and by topic id from version 5 on.
    a->partition_errors = krequest_make(r, &kmsg_leader_and_isr_response_partition_error, all);
    a->topics = krequest_make(r, &kmsg_leader_and_isr_response_topic, q->topic_states_n);
    a->topics_n = q->topic_states_n;
    for (int32_t i = 0; i < q->topic_states_n; i++) {
        const struct leader_and_isr_request_topic *t = &q->topic_states[i];
        struct leader_and_isr_response_topic *to = &a->topics[i];
        to->topic_id = t->topic_id;
        to->partition_errors_n = t->partition_states_n;
        to->partition_errors = krequest_make(r, &kmsg_leader_and_isr_response_topic_partition_error,
                                             t->partition_states_n);
        for (int32_t k = 0; k < t->partition_states_n; k++) {
            int16_t error =
                a->error_code ? a->error_code : take_decision(b, t, &t->partition_states[k]);
            int32_t index = t->partition_states[k].partition_index;
            to->partition_errors[k] = (struct leader_and_isr_response_topic_partition_error){
                .partition_index = index, .error_code = error};
            a->partition_errors[a->partition_errors_n++] =
                (struct leader_and_isr_response_partition_error){
                    .topic_name = t->topic_name, .partition_index = index, .error_code = error};
        }
    }
    krequest_answer(b, r, a);
}

// ---- StopReplica

// One that is answered when its replicas have stopped, and the logs that are to go have gone.
struct kstop {
    struct kdelayed delayed;
    struct krequest *request;
    struct stop_replica_response *answer;
};

static int16_t stop(struct kbroker *b, struct slice topic, int32_t index, int32_t epoch,
                    bool deletes)
{
    struct kpartition *p = kcontrol_find(b, topic, index);
    if (!p) {
        return KERR_NONE;
    }
    if (p->state == KPARTITION_BROKEN) {
        return KERR_KAFKA_STORAGE_ERROR;
    }
    // Negative: the topic is deleted, or the epoch is not known, and it is always obeyed.
    if (epoch >= 0 && epoch < p->core.epoch) {
        return KERR_FENCED_LEADER_EPOCH;
    }
    struct ktopic_partition *state = &p->topic->partitions[index];
    state->stopped = true;
    state->deletes = deletes;
    state->until = epoch >= 0    ? epoch
                   : epoch == -2 ? INT32_MAX
                                 : kleaders_latest(p->topic, p->index)->leader_epoch;
    kpartition_update(b, p);
    return KERR_NONE;
}

static void add_stop(struct kbroker *b, struct kstop *s, struct slice topic, int32_t index,
                     int32_t epoch, bool deletes)
{
    struct stop_replica_response *a = s->answer;
    int16_t error = a->error_code ? a->error_code : stop(b, topic, index, epoch, deletes);
    a->partition_errors[a->partition_errors_n++] = (struct stop_replica_response_partition_error){
        .topic_name = topic, .partition_index = index, .error_code = error};
}

static bool is_done(const struct kbroker *b, const struct stop_replica_response_partition_error *e)
{
    const struct kpartition *p =
        e->error_code ? NULL : kcontrol_find(b, e->topic_name, e->partition_index);
    return !p || p->state == KPARTITION_ELSEWHERE || p->state == KPARTITION_BROKEN ||
           kleaders_in_force(p->topic, p->index);
}

static bool have_stopped(void *owner)
{
    const struct kstop *s = owner;
    const struct kbroker *b = krequest_of(s->request)->b;
    bool all = true;
    for (int32_t i = 0; all && i < s->answer->partition_errors_n; i++) {
        all = is_done(b, &s->answer->partition_errors[i]);
    }
    return all;
}

static void finish(void *owner)
{
    const struct kstop *s = owner;
    struct kbroker *b = krequest_of(s->request)->b;
    krequest_answer(b, s->request, s->answer);
}

void kserve_stop_replica(struct kbroker *b, struct krequest *r)
{
    const struct stop_replica_request *q = r->msg;
    struct kstop *s = arena_zalloc(&r->mem, sizeof(*s));
    int32_t all = 0;
    for (int32_t i = 0; i < q->topics_n; i++) {
        all += q->topics[i].partition_indexes_n;
    }
    for (int32_t i = 0; i < q->topic_states_n; i++) {
        all += q->topic_states[i].partition_states_n;
    }
    s->request = r;
    s->answer = krequest_make(r, &kmsg_stop_replica_response, 1);
    s->answer->partition_errors =
        krequest_make(r, &kmsg_stop_replica_response_partition_error, all);
    s->answer->error_code = check_sender(b, q->controller_id, q->controller_epoch, q->broker_epoch);
    for (int32_t i = 0; i < q->topics_n; i++) {
        for (int32_t k = 0; k < q->topics[i].partition_indexes_n; k++) {
            add_stop(b, s, q->topics[i].name, q->topics[i].partition_indexes[k], -1,
                     q->delete_partitions);
        }
    }
    for (int32_t i = 0; i < q->topic_states_n; i++) {
        for (int32_t k = 0; k < q->topic_states[i].partition_states_n; k++) {
            const struct stop_replica_request_partition *p =
                &q->topic_states[i].partition_states[k];
            add_stop(b, s, q->topic_states[i].topic_name, p->partition_index, p->leader_epoch,
                     p->delete_partition);
        }
    }
    s->delayed = (struct kdelayed){.is_complete = have_stopped, .done = finish, .owner = s};
    if (!kdelayed_begin(&b->replica_waits, &s->delayed, -1)) {
        finish(s);
    }
}

// Kafka's controller stops the replicas of a broker that has lost its session, and then starts them
// by LeaderAndIsr. If one of ours takes over in between, that request never comes.
void kcontrol_on_controller(struct kbroker *b)
{
    bool restarts =
        b->controller >= 0 && !kbrokers_have_kafka_controller(b) && b->loop.phase == KPHASE_RUNNING;
    size_t at = 0;
    for (const struct ktopic *t; (t = ktopics_next(&b->topics, &at));) {
        for (int32_t i = 0; i < t->replicas_n; i++) {
            struct kpartition *p = t->replicas[i];
            if (restarts && t->partitions[i].stopped && !t->partitions[i].deletes) {
                t->partitions[i].stopped = false;
                kpartition_update(b, p);
            } else if (p->condition.is_reported) { // the two kinds of controller are told apart
                kcondition_review(b, p);
            }
        }
    }
}

// ---- offline replicas

// Those of a topic that is being deleted are left out, so that they do not delay it.
void kcontrol_run(struct kbroker *b)
{
    if (!b->control.offline_changed || kloop_is_stopping(&b->loop)) {
        return;
    }
    b->control.offline_changed = false;
    struct kcluster_ask *ask = kcluster_ask_new(KCLUSTER_OFFLINE, 0);
    size_t at = 0;
    for (const struct ktopic *t; (t = ktopics_next(&b->topics, &at));) {
        for (int32_t i = 0; i < t->replicas_n && !t->is->deleting; i++) {
            const struct kpartition *p = t->replicas[i];
            if (p->state == KPARTITION_BROKEN || p->no_space || p->condition.is_offline) {
                kcluster_ask_wish(ask, t->is->name, i);
            }
        }
    }
    b->control.offline_n = ask->wishes_n;
    kadmin_send(b, ask);
}
