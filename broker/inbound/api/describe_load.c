// SPDX-License-Identifier: Apache-2.0
#include "broker/inbound/api/handlers.h"
#include "broker/replication/replica/manager.h"

void kserve_describe_load(struct khandlers *h, struct krequest *r)
{
    struct describe_load_response out = kload_report(h->replicas, r->msg, &r->mem);
    krequest_respond(r, &out);
}
