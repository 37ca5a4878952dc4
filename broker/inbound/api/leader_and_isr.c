// SPDX-License-Identifier: Apache-2.0
//
// LeaderAndIsr: Kafka's controller announces the leaders and ISRs of this broker's partitions.
#include "broker/inbound/api/handlers.h"
#include "broker/replication/controller/from_controller.h"

void kserve_leader_and_isr(struct khandlers *h, struct krequest *r)
{
    const struct leader_and_isr_request *q = r->msg;
    struct leader_and_isr_response *out = krequest_make(r, &kmsg_leader_and_isr_response, 1);
    out->error_code = kfrom_controller_check_sender(h->replicas, q->controller_id,
                                                    q->controller_epoch, q->broker_epoch);
    int32_t all = KLIST_TOTAL(q->topic_states, partition_states);
    // The response lists partitions by topic name up to version 4, and by topic id afterwards.
    out->partition_errors = krequest_make(r, &kmsg_leader_and_isr_response_partition_error, all);
    KLIST_MAKE(r, out->topics, leader_and_isr_response_topic, q->topic_states_n);
    for (int32_t i = 0; i < q->topic_states_n; i++) {
        const struct leader_and_isr_request_topic *t = &q->topic_states[i];
        struct leader_and_isr_response_topic *to = &out->topics[i];
        to->topic_id = t->topic_id;
        KLIST_MAKE(r, to->partition_errors, leader_and_isr_response_topic_partition_error,
                   t->partition_states_n);
        for (int32_t k = 0; k < t->partition_states_n; k++) {
            int16_t error = out->error_code ? out->error_code
                                            : kfrom_controller_take_state(h->replicas, t,
                                                                          &t->partition_states[k]);
            int32_t index = t->partition_states[k].partition_index;
            to->partition_errors[k] = (struct leader_and_isr_response_topic_partition_error){
                .partition_index = index, .error_code = error};
            out->partition_errors[out->partition_errors_n++] =
                (struct leader_and_isr_response_partition_error){
                    .topic_name = t->topic_name, .partition_index = index, .error_code = error};
        }
    }
    krequest_respond(r, out);
}
