// SPDX-License-Identifier: Apache-2.0
//
// Turns the rows of routes.def into the table that broker/net uses.
#include "broker/api/handlers.h"

// Each rule ends with a comma, so that a row can list several of them in one argument.
#define RULE(kind, resource, operation, q, a) {KRULE_##kind, resource, operation, #q, #a},
#define OPEN                                  RULE(OPEN, 0, 0, , )
#define CLUSTER(op, q, a)                     RULE(CLUSTER, KACL_CLUSTER, KACL_##op, q, a)
#define GROUP(op, q, a)                       RULE(GROUP, KACL_GROUP, KACL_##op, q, a)
#define TXN(op, q, a)                         RULE(TXN, KACL_TRANSACTIONAL_ID, KACL_##op, q, a)
#define EACH(on, op, q, a)                    RULE(EACH, KACL_##on, KACL_##op, q, a)
#define ALL(on, op, q, a)                     RULE(ALL, KACL_##on, KACL_##op, q, a)
#define CONFIGS(op, q, a)                     RULE(CONFIGS, 0, KACL_##op, q, a)
#define SPLIT(q, a)                           .split_request_list = #q, .split_response_list = #a

#define RULES(...) ((const struct kaccess_rule[]){__VA_ARGS__{KRULE_END, 0, 0, "", ""}})

#define ROUTE(name, first, last, access, ...) \
    _Static_assert(sizeof(RULES(access)) > sizeof(struct kaccess_rule), #name " has no rule");
#include "broker/api/routes.def"
#undef ROUTE

const struct kroute kroutes[] = {
#define ROUTE(name, first, last, access, ...) \
    {KAPI_##name, first, last, kserve_##name, .rules = RULES(access), __VA_ARGS__},
#include "broker/api/routes.def"
#undef ROUTE
};

const size_t kroutes_n = sizeof(kroutes) / sizeof(*kroutes);

// The first version of a request that only a broker with process.roles serves.
static int16_t first_with_roles(int16_t key)
{
    switch (key) {
    case KAPI_describe_quorum:
    case KAPI_add_raft_voter:
    case KAPI_remove_raft_voter:
    case KAPI_unregister_broker:
    case KAPI_unregister_controller:
        return 0;
    case KAPI_describe_cluster:
        return 2;
    default:
        return INT16_MAX;
    }
}

size_t kroutes_select(bool has_roles, struct kroute *to)
{
    size_t n = 0;
    for (const struct kroute *r = kroutes; r < kroutes + kroutes_n; r++) {
        to[n] = *r;
        if (!has_roles && r->last >= first_with_roles(r->key)) {
            to[n].last = (int16_t)(first_with_roles(r->key) - 1);
        }
        n += to[n].last >= r->first;
    }
    return n;
}
