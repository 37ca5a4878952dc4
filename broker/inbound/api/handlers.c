// SPDX-License-Identifier: Apache-2.0
#include "broker/inbound/api/handlers.h"
#include "broker/coordination/runtime/runtime.h"
#include "broker/coordination/share_fetch/shares.h"
#include "broker/inbound/net/conn.h"
#include "broker/metadata/brokers.h"
#include "broker/metadata/rules.h"
#include "broker/replication/fetch/fetch_session.h"

void khandlers_on_close(struct khandlers *h, struct kconn *c)
{
    ksessions_release(h->replicas, &c->session);
    kshares_on_closed(h->shares, c->serial);
}

const struct ktopic *ktopic_with_partition(const struct khandlers *h, struct slice name,
                                           int32_t partition)
{
    const struct ktopic *t = ktopics_get(&h->meta->topics, name);
    return t && partition >= 0 && partition < t->image->partitions_n ? t : NULL;
}

const struct kcluster_endpoint *krequest_endpoint(const struct krequest *r,
                                                  const struct kcluster_broker *of)
{
    return kbrokers_endpoint(r->handlers->meta, of, r->conn ? r->conn->listener : 0);
}

struct kpending *kpending_of(struct krequest *r, int32_t items_n,
                             void (*finish)(struct kpending *op))
{
    struct kpending *op = kpending_new(r->handlers->admin, &r->mem, items_n);
    op->finish = finish;
    op->owner = r;
    return op;
}

void kpending_serve(struct kpending *op, int32_t timeout_ms)
{
    if (!kpending_begin(op, timeout_ms)) {
        op->finish(op);
    }
}

void kpending_forward(struct krequest *r, struct kcluster_change *change,
                      void (*finish)(struct kpending *op))
{
    enum { TIMEOUT_MS = 20000 }; // less than Kafka's request.timeout.ms
    struct kpending *op = kpending_of(r, 1, finish);
    op->needs_only_result = true;
    kpending_send(&op->items[0], change);
    kpending_serve(op, TIMEOUT_MS);
}

static void respond(struct kcoordinator_call *call, const void *response)
{
    krequest_respond(call->owner, response);
}

struct kcoordinator_call *kcoordinator_call_of(struct krequest *r)
{
    struct kcoordinator_call *call = arena_alloc(&r->mem, sizeof(*call));
    *call = (struct kcoordinator_call){
        .request = {.key = r->head.key,
                    .version = r->head.version,
                    .client_id = r->head.client,
                    .client_host = arena_copy(&r->mem, slice_str(krequest_principal(r).host)),
                    .user = krequest_user(r),
                    .user_groups = krequest_principal(r).groups,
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

bool khandlers_have_topic_ids(const struct khandlers *h)
{
    const struct ktopics *all = &h->meta->topics;
    return krules_of(h->meta)->always_has_topic_ids ||
           (all->ids.n == all->table.n &&
            ksetting_version(slice_str(h->set->protocol_version)) >= KPROTOCOL_TOPIC_IDS);
}
