// SPDX-License-Identifier: Apache-2.0
//
// AlterLink and DescribeLinks.
#include "broker/inbound/api/handlers.h"
#include "broker/replication/link/keeper.h"

static void on_altered(struct kalter_link *op)
{
    krequest_respond(op->owner, &op->response);
}

static void cancel(struct krequest *r)
{
    kalter_link_cancel(r->operation);
}

void kserve_alter_link(struct khandlers *h, struct krequest *r)
{
    struct kalter_link *op = arena_alloc(&r->mem, sizeof(*op));
    *op = (struct kalter_link){.request = r->msg, .mem = &r->mem, .done = on_altered, .owner = r};
    if (kalter_link_begin(h->keeper, op)) {
        r->operation = op;
        r->cancel = cancel;
    } else {
        on_altered(op);
    }
}

void kserve_describe_links(struct khandlers *h, struct krequest *r)
{
    const struct describe_links_request *q = r->msg;
    struct describe_links_response *out = kkeeper_describe(h->keeper, q->name, &r->mem);
    for (int32_t i = 0; q->with_acls && i < out->links_n; i++) {
        kkeeper_add_acls(h->keeper, &r->mem, &out->links[i]);
    }
    krequest_respond(r, out);
}
