// SPDX-License-Identifier: Apache-2.0
#include "broker/api/handlers.h"
#include "broker/admin/pending.h"
#include "broker/coord_runtime/runtime.h"
#include "broker/metadata/brokers.h"
#include "broker/net/conn.h"

struct kpending *kpending_of(struct krequest *r, int32_t items_n,
                             void (*finish)(struct kpending *a))
{
    struct khandlers *h = r->handlers;
    struct kpending *a = kpending_new(h->admin, &r->mem, items_n);
    a->finish = finish;
    a->owner = r;
    return a;
}

void kpending_serve(struct kpending *a, int32_t timeout_ms)
{
    if (!kpending_begin(a, timeout_ms)) {
        a->finish(a);
    }
}

const struct kcluster_endpoint *kbroker_endpoint(const struct khandlers *h,
                                                 const struct krequest *r,
                                                 const struct kcluster_broker *of)
{
    return kbrokers_endpoint(h->meta, of, r->conn ? r->conn->listener : 0);
}

static void respond(struct kcoordinator_call *call, const void *response)
{
    struct krequest *r = call->owner;
    krequest_respond(r, response);
}

struct kcoordinator_call *kcoordinator_call_of(struct krequest *r)
{
    struct kcoordinator_call *call = arena_alloc(&r->mem, sizeof(*call));
    *call = (struct kcoordinator_call){
        .request = {.key = r->head.key,
                    .version = r->head.version,
                    .client_id = r->head.client,
                    .client_host = arena_copy(&r->mem, slice_str(r->conn->ip)),
                    .msg = r->msg},
        .done = respond,
        .owner = r};
    return call;
}

void kcoordinator_serve(struct kcoordinator *c, struct kcoordinator_call *call)
{
    const void *response = kcoordinator_begin(c, call);
    if (response) {
        call->done(call, response);
    }
}
