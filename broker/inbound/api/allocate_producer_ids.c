// SPDX-License-Identifier: Apache-2.0
//
// AllocateProducerIds: a Kafka broker requests a block of producer ids from the controller.
#include "broker/inbound/api/handlers.h"
#include "broker/metadata/brokers.h"
#include "broker/outbound/changes/change.h"

static void finish(struct kpending *op)
{
    struct allocate_producer_ids_response to = {.error_code = op->items[0].error};
    if (!to.error_code) {
        to.producer_id_start = op->result->number;
        to.producer_id_len = KCLUSTER_PRODUCER_BLOCK;
    }
    krequest_respond(op->owner, &to);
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
        kpending_forward(r, kchange_message(h->admin, KCLUSTER_PRODUCER_IDS, SLICE_LIT("")),
                         finish);
        return;
    }
    krequest_respond(r, &refusal);
}
