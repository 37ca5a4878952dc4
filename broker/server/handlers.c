// SPDX-License-Identifier: Apache-2.0
#include "broker/server/server.h"

struct kadmin *kadmin_new(struct krequest *r, int32_t items_n, void (*finish)(struct kadmin *a))
{
    struct kbroker *b = r->b;
    struct kadmin *a = kpending_new(b, &r->mem, items_n);
    a->finish = finish;
    a->owner = r;
    return a;
}

void kadmin_wait(struct kadmin *a, int32_t timeout_ms)
{
    if (!kpending_begin(a, timeout_ms)) {
        a->finish(a);
    }
}

const struct kcluster_endpoint *kbroker_endpoint(const struct kbroker *b, const struct krequest *r,
                                                 const struct kcluster_broker *of)
{
    return kbrokers_endpoint(b, of, r->conn ? r->conn->listener : 0);
}
