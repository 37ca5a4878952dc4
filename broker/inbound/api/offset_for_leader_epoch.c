// SPDX-License-Identifier: Apache-2.0
//
// OffsetForLeaderEpoch: where an epoch ends in the log. Clients use it to detect truncation.
#include "broker/inbound/api/log_task.h"

static void put_result(struct krequest *r, struct kwork *w, void *item)
{
    (void)r;
    struct offset_for_leader_epoch_response_partition *to = item;
    to->error_code = w->error;
    to->leader_epoch = w->epoch_end.out.epoch;
    to->end_offset = w->epoch_end.out.end_offset;
}

// Followers need no ACLs on topics.
enum kaccess kprecheck_offset_for_leader_epoch(struct krequest *r)
{
    return krequest_may_cluster(r, KACL_CLUSTER_ACTION) ? KACCESS_GRANTED : KACCESS_BY_RULES;
}

void kserve_offset_for_leader_epoch(struct khandlers *h, struct krequest *r)
{
    const struct offset_for_leader_epoch_request *q = r->msg;
    struct offset_for_leader_epoch_response *out =
        krequest_make(r, &kmsg_offset_for_leader_epoch_response, 1);
    struct klog_task *task =
        klog_task_new(r, KSTORE_FIND_EPOCH, KLIST_TOTAL(q->topics, partitions), out, put_result);
    KLIST_MAKE(r, out->topics, offset_for_leader_epoch_response_topic, q->topics_n);
    for (int32_t i = 0; i < q->topics_n; i++) {
        const struct offset_for_leader_epoch_request_topic *from = &q->topics[i];
        struct offset_for_leader_epoch_response_topic *to = &out->topics[i];
        to->topic = from->topic;
        KLIST_MAKE(r, to->partitions, offset_for_leader_epoch_response_partition,
                   from->partitions_n);
        for (int32_t k = 0; k < from->partitions_n; k++) {
            const struct offset_for_leader_epoch_request_partition *p = &from->partitions[k];
            to->partitions[k].partition = p->partition;
            struct kreplica *at =
                kreplica_find(h->replicas, from->topic, p->partition, p->current_leader_epoch,
                              &to->partitions[k].error_code);
            if (at) {
                klog_task_add(task,
                              (struct kwork){.log = &at->log, .epoch_end.wanted = p->leader_epoch},
                              &to->partitions[k]);
            }
        }
    }
    klog_task_serve(task);
}
