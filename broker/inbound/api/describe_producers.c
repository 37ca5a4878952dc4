// SPDX-License-Identifier: Apache-2.0
//
// DescribeProducers: the idempotent and transactional producers that a log knows.
#include "base/mem.h"
#include "broker/inbound/api/log_task.h"

static void put_result(struct krequest *r, struct kwork *w, void *item)
{
    struct describe_producers_response_partition *to = item;
    to->error_code = w->error;
    if (w->error) {
        return;
    }
    KLIST_MAKE(r, to->active_producers, describe_producers_response_active_producer,
               (int32_t)w->producers.n);
    for (size_t i = 0; i < w->producers.n; i++) {
        const struct plog_producer_info *s = &w->producers.v[i];
        to->active_producers[i] = (struct describe_producers_response_active_producer){
            .producer_id = s->id,
            .producer_epoch = s->epoch,
            .last_sequence = s->last_sequence,
            .last_timestamp = s->last_ms,
            .coordinator_epoch = s->coordinator_epoch,
            .current_txn_start_offset = s->txn_start,
        };
    }
    mem_free(w->producers.v);
}

void kserve_describe_producers(struct khandlers *h, struct krequest *r)
{
    const struct describe_producers_request *q = r->msg;
    struct describe_producers_response *out =
        krequest_make(r, &kmsg_describe_producers_response, 1);
    struct klog_task *task = klog_task_new(
        r, KSTORE_LIST_PRODUCERS, KLIST_TOTAL(q->topics, partition_indexes), out, put_result);
    KLIST_MAKE(r, out->topics, describe_producers_response_topic, q->topics_n);
    for (int32_t i = 0; i < q->topics_n; i++) {
        const struct describe_producers_request_topic *from = &q->topics[i];
        struct describe_producers_response_topic *to = &out->topics[i];
        to->name = from->name;
        KLIST_MAKE(r, to->partitions, describe_producers_response_partition,
                   from->partition_indexes_n);
        for (int32_t k = 0; k < to->partitions_n; k++) {
            struct describe_producers_response_partition *p = &to->partitions[k];
            p->partition_index = from->partition_indexes[k];
            const struct ktopic *t = ktopics_get(&h->meta->topics, from->name);
            struct kreplica *at = kreplica_find_open(t, p->partition_index, &p->error_code);
            if (at && klog_task_repeats(task, at)) {
                p->error_code = KERR_INVALID_REQUEST;
            } else if (at) {
                klog_task_add(task, (struct kwork){.log = &at->log}, p);
            } else if (!t) {
                p->error_message = SLICE_LIT("there is no such topic");
            }
        }
    }
    klog_task_serve(task);
}
