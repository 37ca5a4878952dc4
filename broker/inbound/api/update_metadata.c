// SPDX-License-Identifier: Apache-2.0
//
// UpdateMetadata, which Kafka's controller sends. The broker only checks the sender, because it
// reads the same metadata from ZooKeeper.
#include "broker/inbound/api/handlers.h"
#include "broker/replication/controller/from_controller.h"

void kserve_update_metadata(struct khandlers *h, struct krequest *r)
{
    const struct update_metadata_request *q = r->msg;
    struct update_metadata_response *out = krequest_make(r, &kmsg_update_metadata_response, 1);
    out->error_code = kfrom_controller_check_sender(h->replicas, q->controller_id,
                                                    q->controller_epoch, q->broker_epoch);
    krequest_respond(r, out);
}
