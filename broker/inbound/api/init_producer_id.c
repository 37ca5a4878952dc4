// SPDX-License-Identifier: Apache-2.0
//
// InitProducerId. The transaction coordinator serves a producer with a transactional id. Any broker
// serves a producer that is only idempotent.
#include "broker/coordination/runtime/coordinators.h"
#include "broker/inbound/api/handlers.h"
#include "broker/inbound/net/conn.h"
#include "broker/outbound/changes/admin.h"

static void give_producer_id(struct khandlers *h, struct krequest *r)
{
    const struct init_producer_id_request *q = r->msg;
    struct init_producer_id_response *out = krequest_make(r, &kmsg_init_producer_id_response, 1);
    int64_t id = kproducer_ids_next(h->admin);
    if ((q->producer_id == -1) != (q->producer_epoch == -1)) {
        out->error_code = KERR_INVALID_REQUEST;
        out->producer_epoch = -1;
    } else if (!krequest_may_cluster(r, KACL_IDEMPOTENT_WRITE) &&
               !kauthorize_any_write(h->auth, krequest_principal(r))) {
        krequest_authorize_cluster(r, KACL_IDEMPOTENT_WRITE); // for the log
        out->error_code = KERR_CLUSTER_AUTHORIZATION_FAILED;
    } else if (id < 0) {
        out->error_code = KERR_COORDINATOR_LOAD_IN_PROGRESS; // the client retries
    } else {
        out->producer_id = id;
        kproducer_ids_take(h->admin);
    }
    krequest_respond(r, out);
}

void kserve_init_producer_id(struct khandlers *h, struct krequest *r)
{
    const struct init_producer_id_request *q = r->msg;
    if (q->transactional_id.p) {
        r->conn->of_transactions = true;
        kcoordinator_serve(&h->coordinators->txns, kcoordinator_call_of(r));
    } else {
        give_producer_id(h, r);
    }
}
