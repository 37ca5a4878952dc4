// SPDX-License-Identifier: Apache-2.0
//
// UnregisterBroker and UnregisterController: the cluster forgets a node that has left for good.
#include "broker/inbound/api/handlers.h"
#include "broker/inbound/api/query.h"

static void finish(struct kpending *op)
{
    struct unregister_broker_response to = {.error_code = op->items[0].error,
                                            .error_message = op->items[0].text};
    krequest_respond(op->owner, &to);
}

void kserve_unregister_broker(struct khandlers *h, struct krequest *r)
{
    const struct unregister_broker_request *q = r->msg;
    if (!h->quorum) {
        struct kcluster_change *change =
            kchange_message(h->admin, KCLUSTER_UNREGISTER, SLICE_LIT(""));
        change->party.id = q->broker_id;
        kpending_forward(r, change, finish);
        return;
    }
    struct quorum_question question = {KQUESTION_UNREGISTER_BROKER, .node_id = q->broker_id};
    kquery_begin(r, question, kquery_respond_error);
}

void kserve_unregister_controller(struct khandlers *h, struct krequest *r)
{
    (void)h;
    const struct unregister_controller_request *q = r->msg;
    struct quorum_question question = {KQUESTION_UNREGISTER_CONTROLLER,
                                       .node_id = q->controller_id};
    kquery_begin(r, question, kquery_respond_error);
}
