// SPDX-License-Identifier: Apache-2.0
//
// AlterPartition: a Kafka broker that leads partitions requests a change of their ISR.
#include "broker/inbound/api/handlers.h"
#include "broker/outbound/changes/change.h"

static struct alter_partition_response_partition altered(const struct kctl_item *item)
{
    struct alter_partition_response_partition p = {.partition_index = item->partition,
                                                   .error_code = item->error};
    if (item->error == KERR_INELIGIBLE_REPLICA) { // only later versions have this code
        p.error_code = KERR_OPERATION_NOT_ATTEMPTED;
    } else if (!item->error) {
        p.leader_id = item->state.leader;
        p.leader_epoch = item->state.leader_epoch;
        p.isr = (int32_t *)(uintptr_t)item->state.isr;
        p.isr_n = item->state.isr_n;
        p.partition_epoch = item->state.version;
    }
    return p;
}

static void finish(struct kpending *op)
{
    struct krequest *r = op->owner;
    const struct alter_partition_request *q = r->msg;
    struct alter_partition_response *to = krequest_make(r, &kmsg_alter_partition_response, 1);
    to->error_code = op->items[0].error;
    KLIST_MAKE(r, to->topics, alter_partition_response_topic, to->error_code ? 0 : q->topics_n);
    for (int32_t i = 0, next = 0; i < to->topics_n; i++) {
        struct alter_partition_response_topic *t = &to->topics[i];
        t->topic_name = q->topics[i].topic_name;
        KLIST_MAKE(r, t->partitions, alter_partition_response_partition, q->topics[i].partitions_n);
        for (int32_t k = 0; k < t->partitions_n; k++) {
            must(next < op->result->items_n);
            t->partitions[k] = altered(&op->result->items[next++]);
        }
    }
    krequest_respond(r, to);
}

void kserve_alter_partition(struct khandlers *h, struct krequest *r)
{
    const struct alter_partition_request *q = r->msg;
    struct kcluster_change *change =
        kchange_message(h->admin, KCLUSTER_ALTER_PARTITION, SLICE_LIT(""));
    change->party = (struct kcluster_party){.id = q->broker_id, .epoch = q->broker_epoch};
    size_t all = (size_t)KLIST_TOTAL(q->topics, partitions) + 1;
    change->items = arena_alloc(&change->mem, all * sizeof(*change->items));
    for (int32_t i = 0; i < q->topics_n; i++) {
        struct slice topic = arena_copy(&change->mem, q->topics[i].topic_name);
        for (int32_t k = 0; k < q->topics[i].partitions_n; k++) {
            const struct alter_partition_request_partition *p = &q->topics[i].partitions[k];
            change->items[change->items_n++] = (struct kctl_item){
                .topic = topic,
                .partition = p->partition_index,
                .state = {.leader_epoch = p->leader_epoch,
                          .version = p->partition_epoch,
                          .isr = kcluster_ids_copy(&change->mem, p->new_isr, p->new_isr_n),
                          .isr_n = p->new_isr_n}};
        }
    }
    kpending_forward(r, change, finish);
}
