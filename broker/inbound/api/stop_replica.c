// SPDX-License-Identifier: Apache-2.0
//
// StopReplica, which Kafka's controller sends. The response is sent when the replicas have stopped
// and, if the request demands it, their logs are deleted.
#include "broker/inbound/api/handlers.h"
#include "broker/replication/controller/from_controller.h"
#include "broker/replication/replica/manager.h"

struct stop {
    struct kdelayed delayed;
    struct krequest *request;
    struct stop_replica_response *response;
};

static void add_stop(struct khandlers *h, struct stop *s, struct slice topic, int32_t index,
                     int32_t epoch, bool deletes)
{
    struct stop_replica_response *out = s->response;
    int16_t error = out->error_code
                        ? out->error_code
                        : kfrom_controller_stop(h->replicas, topic, index, epoch, deletes);
    out->partition_errors[out->partition_errors_n++] =
        (struct stop_replica_response_partition_error){
            .topic_name = topic, .partition_index = index, .error_code = error};
}

static bool have_stopped(void *owner)
{
    const struct stop *s = owner;
    const struct khandlers *h = s->request->handlers;
    bool all = true;
    for (int32_t i = 0; all && i < s->response->partition_errors_n; i++) {
        all = kfrom_controller_has_stopped(h->replicas, &s->response->partition_errors[i]);
    }
    return all;
}

static void finish(void *owner)
{
    const struct stop *s = owner;
    krequest_respond(s->request, s->response);
}

void kserve_stop_replica(struct khandlers *h, struct krequest *r)
{
    const struct stop_replica_request *q = r->msg;
    struct stop *s = arena_zalloc(&r->mem, sizeof(*s));
    int32_t all =
        KLIST_TOTAL(q->topics, partition_indexes) + KLIST_TOTAL(q->topic_states, partition_states);
    s->request = r;
    s->response = krequest_make(r, &kmsg_stop_replica_response, 1);
    s->response->partition_errors =
        krequest_make(r, &kmsg_stop_replica_response_partition_error, all);
    s->response->error_code = kfrom_controller_check_sender(h->replicas, q->controller_id,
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
