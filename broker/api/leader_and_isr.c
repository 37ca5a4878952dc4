// SPDX-License-Identifier: Apache-2.0
//
// UpdateMetadata, LeaderAndIsr and StopReplica, which a controller of Apache Kafka sends.
#include "broker/api/handlers.h"
#include "broker/replica/manager.h"

// The updates of the cluster have all that this request says.
void kserve_update_metadata(struct khandlers *h, struct krequest *r)
{
    const struct update_metadata_request *q = r->msg;
    struct update_metadata_response *a = krequest_make(r, &kmsg_update_metadata_response, 1);
    a->error_code = kfrom_controller_check_sender(h->replicas, q->controller_id,
                                                  q->controller_epoch, q->broker_epoch);
    krequest_respond(r, a);
}

void kserve_leader_and_isr(struct khandlers *h, struct krequest *r)
{
    const struct leader_and_isr_request *q = r->msg;
    struct leader_and_isr_response *a = krequest_make(r, &kmsg_leader_and_isr_response, 1);
    a->error_code = kfrom_controller_check_sender(h->replicas, q->controller_id,
                                                  q->controller_epoch, q->broker_epoch);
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
            int16_t error = a->error_code ? a->error_code
                                          : kfrom_controller_take_state(h->replicas, t,
                                                                        &t->partition_states[k]);
            int32_t index = t->partition_states[k].partition_index;
            to->partition_errors[k] = (struct leader_and_isr_response_topic_partition_error){
                .partition_index = index, .error_code = error};
            a->partition_errors[a->partition_errors_n++] =
                (struct leader_and_isr_response_partition_error){
                    .topic_name = t->topic_name, .partition_index = index, .error_code = error};
        }
    }
    krequest_respond(r, a);
}

// One that is answered when its replicas have stopped, and the logs that are to go have gone.
struct kstop {
    struct kdelayed delayed;
    struct krequest *request;
    struct stop_replica_response *answer;
};

static void add_stop(struct khandlers *h, struct kstop *s, struct slice topic, int32_t index,
                     int32_t epoch, bool deletes)
{
    struct stop_replica_response *a = s->answer;
    int16_t error = a->error_code
                        ? a->error_code
                        : kfrom_controller_stop(h->replicas, topic, index, epoch, deletes);
    a->partition_errors[a->partition_errors_n++] = (struct stop_replica_response_partition_error){
        .topic_name = topic, .partition_index = index, .error_code = error};
}

static bool have_stopped(void *owner)
{
    const struct kstop *s = owner;
    const struct khandlers *h = krequest_of(s->request)->handlers;
    bool all = true;
    for (int32_t i = 0; all && i < s->answer->partition_errors_n; i++) {
        all = kfrom_controller_has_stopped(h->replicas, &s->answer->partition_errors[i]);
    }
    return all;
}

static void finish(void *owner)
{
    const struct kstop *s = owner;
    krequest_respond(s->request, s->answer);
}

void kserve_stop_replica(struct khandlers *h, struct krequest *r)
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
    s->answer->error_code = kfrom_controller_check_sender(h->replicas, q->controller_id,
                                                          q->controller_epoch, q->broker_epoch);
    for (int32_t i = 0; i < q->topics_n; i++) {
        for (int32_t k = 0; k < q->topics[i].partition_indexes_n; k++) {
            add_stop(h, s, q->topics[i].name, q->topics[i].partition_indexes[k], -1,
                     q->delete_partitions);
        }
    }
    for (int32_t i = 0; i < q->topic_states_n; i++) {
        for (int32_t k = 0; k < q->topic_states[i].partition_states_n; k++) {
            const struct stop_replica_request_partition *p =
                &q->topic_states[i].partition_states[k];
            add_stop(h, s, q->topic_states[i].topic_name, p->partition_index, p->leader_epoch,
                     p->delete_partition);
        }
    }
    s->delayed = (struct kdelayed){.is_complete = have_stopped, .done = finish, .owner = s};
    if (!kdelayed_begin(&h->replicas->waits, &s->delayed, -1)) {
        finish(s);
    }
}
