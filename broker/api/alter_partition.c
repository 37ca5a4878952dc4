// SPDX-License-Identifier: Apache-2.0
//
// What brokers of Apache Kafka ask their controller: AlterPartition, ControlledShutdown and
// AllocateProducerIds. The controller runs beside the core, so each becomes an ask of the cluster.
#include "broker/admin/change.h"
#include "broker/admin/pending.h"
#include "broker/api/handlers.h"
#include "broker/metadata/brokers.h"
#include "broker/metadata/metadata.h"

enum { WAIT_MS = 20000 }; // less than Kafka's request.timeout.ms

static void submit(struct krequest *r, struct kcluster_change *ask,
                   void (*finish)(struct kpending *a))
{
    struct kpending *a = kpending_of(r, 1, finish);
    a->needs_only_result = true;
    kpending_send(&a->items[0], ask);
    kpending_serve(a, WAIT_MS);
}

static struct kcluster_change *ask_for(struct khandlers *h, enum kcluster_change_type type,
                                       int32_t broker, int64_t epoch)
{
    struct kcluster_change *ask = kchange_message(h->admin, type, SLICE_LIT(""));
    ask->party = (struct kcluster_party){.id = broker, .epoch = epoch};
    return ask;
}

// ---- AlterPartition

static struct alter_partition_response_partition altered(const struct kctl_item *item)
{
    struct alter_partition_response_partition p = {.partition_index = item->partition,
                                                   .error_code = item->error};
    if (item->error == KERR_INELIGIBLE_REPLICA) { // which only later versions know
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

static void finish_alter(struct kpending *a)
{
    struct krequest *r = a->owner;
    const struct alter_partition_request *q = r->msg;
    struct alter_partition_response *to = krequest_make(r, &kmsg_alter_partition_response, 1);
    to->error_code = a->items[0].error;
    to->topics_n = to->error_code ? 0 : q->topics_n;
    to->topics = krequest_make(r, &kmsg_alter_partition_response_topic, to->topics_n);
    for (int32_t i = 0, next = 0; i < to->topics_n; i++) {
        struct alter_partition_response_topic *t = &to->topics[i];
        t->topic_name = q->topics[i].topic_name;
        t->partitions_n = q->topics[i].partitions_n;
        t->partitions = krequest_make(r, &kmsg_alter_partition_response_partition, t->partitions_n);
        for (int32_t k = 0; k < t->partitions_n; k++) {
            must(next < a->result->items_n);
            t->partitions[k] = altered(&a->result->items[next++]);
        }
    }
    krequest_respond(r, to);
}

void kserve_alter_partition(struct khandlers *h, struct krequest *r)
{
    const struct alter_partition_request *q = r->msg;
    struct kcluster_change *ask =
        ask_for(h, KCLUSTER_ALTER_PARTITION, q->broker_id, q->broker_epoch);
    size_t all = 1;
    for (int32_t i = 0; i < q->topics_n; i++) {
        all += (size_t)q->topics[i].partitions_n;
    }
    ask->items = arena_alloc(&ask->mem, all * sizeof(*ask->items));
    for (int32_t i = 0; i < q->topics_n; i++) {
        struct slice topic = arena_copy(&ask->mem, q->topics[i].topic_name);
        for (int32_t k = 0; k < q->topics[i].partitions_n; k++) {
            const struct alter_partition_request_partition *p = &q->topics[i].partitions[k];
            ask->items[ask->items_n++] = (struct kctl_item){
                .topic = topic,
                .partition = p->partition_index,
                .state = {.leader_epoch = p->leader_epoch,
                          .version = p->partition_epoch,
                          .isr = kcluster_ids_copy(&ask->mem, p->new_isr, p->new_isr_n),
                          .isr_n = p->new_isr_n}};
        }
    }
    submit(r, ask, finish_alter);
}

// ---- ControlledShutdown

static void finish_shutdown(struct kpending *a)
{
    struct krequest *r = a->owner;
    struct controlled_shutdown_response *to =
        krequest_make(r, &kmsg_controlled_shutdown_response, 1);
    to->error_code = a->items[0].error;
    to->remaining_partitions_n = to->error_code ? 0 : a->result->items_n;
    to->remaining_partitions = krequest_make(
        r, &kmsg_controlled_shutdown_response_remaining_partition, to->remaining_partitions_n);
    for (int32_t i = 0; i < to->remaining_partitions_n; i++) {
        to->remaining_partitions[i].topic_name = a->result->items[i].topic;
        to->remaining_partitions[i].partition_index = a->result->items[i].partition;
    }
    krequest_respond(r, to);
}

void kserve_controlled_shutdown(struct khandlers *h, struct krequest *r)
{
    const struct controlled_shutdown_request *q = r->msg;
    submit(r, ask_for(h, KCLUSTER_SHUTDOWN, q->broker_id, q->broker_epoch), finish_shutdown);
}

// ---- AllocateProducerIds

static void finish_allocate(struct kpending *a)
{
    struct allocate_producer_ids_response to = {.error_code = a->items[0].error};
    if (!to.error_code) {
        to.producer_id_start = a->result->number;
        to.producer_id_len = KCLUSTER_PRODUCER_BLOCK;
    }
    krequest_respond(a->owner, &to);
}

void kserve_allocate_producer_ids(struct khandlers *h, struct krequest *r)
{
    const struct allocate_producer_ids_request *q = r->msg;
    const struct kcluster_broker *from = kbrokers_find(h->meta, q->broker_id);
    struct allocate_producer_ids_response refusal = {0};
    if (h->meta->controller != h->meta->self.id) {
        refusal.error_code = KERR_NOT_CONTROLLER;
    } else if (!from) {
        refusal.error_code = KERR_BROKER_ID_NOT_REGISTERED;
    } else if (from->epoch != q->broker_epoch) {
        refusal.error_code = KERR_STALE_BROKER_EPOCH;
    } else {
        submit(r, kchange_message(h->admin, KCLUSTER_PRODUCER_IDS, SLICE_LIT("")), finish_allocate);
        return;
    }
    krequest_respond(r, &refusal);
}
