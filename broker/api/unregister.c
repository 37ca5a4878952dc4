// SPDX-License-Identifier: Apache-2.0
//
// UnregisterBroker and UnregisterController: the cluster forgets a node that has left for good.
#include "broker/api/handlers.h"
#include "broker/api/query.h"

void kserve_unregister_broker(struct khandlers *h, struct krequest *r)
{
    (void)h;
    const struct unregister_broker_request *q = r->msg;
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
