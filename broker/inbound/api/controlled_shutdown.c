// SPDX-License-Identifier: Apache-2.0
//
// ControlledShutdown: a Kafka broker that is stopping gives up the partitions that it leads.
#include "broker/inbound/api/handlers.h"
#include "broker/outbound/changes/change.h"

static void finish(struct kpending *op)
{
    struct krequest *r = op->owner;
    struct controlled_shutdown_response *to =
        krequest_make(r, &kmsg_controlled_shutdown_response, 1);
    to->error_code = op->items[0].error;
    KLIST_MAKE(r, to->remaining_partitions, controlled_shutdown_response_remaining_partition,
               to->error_code ? 0 : op->result->items_n);
    for (int32_t i = 0; i < to->remaining_partitions_n; i++) {
        to->remaining_partitions[i].topic_name = op->result->items[i].topic;
        to->remaining_partitions[i].partition_index = op->result->items[i].partition;
    }
    krequest_respond(r, to);
}

void kserve_controlled_shutdown(struct khandlers *h, struct krequest *r)
{
    const struct controlled_shutdown_request *q = r->msg;
    struct kcluster_change *change = kchange_message(h->admin, KCLUSTER_SHUTDOWN, SLICE_LIT(""));
    change->party = (struct kcluster_party){.id = q->broker_id, .epoch = q->broker_epoch};
    kpending_forward(r, change, finish);
}
