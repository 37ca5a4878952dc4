// SPDX-License-Identifier: Apache-2.0
//
// A node reads and writes all metadata, including the credentials of users. So on a listener with a
// login, only the user of this node's own login and the super users count as nodes.
#include "broker/quorum/parts.h"

const char *kadmit_node(struct kquorum *q, struct krequest *r)
{
    const struct ksasl *own = &q->meta.set->listeners[0].sasl;
    const char *user = r->conn->login.user;
    struct kprincipal who = {.user = user, .host = r->conn->ip};
    if (!user || slice_eq_str(own->own.name, user) ||
        (kauthorizer_is_on(&q->auth) && kauthorizer_allows_all(&q->auth, who))) {
        return NULL;
    }
    return arena_fmt(&r->mem, "User:%s is no node of this cluster; add it to super.users", user);
}
