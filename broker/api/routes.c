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

static bool needs_roles(int16_t key)
{
    return key == KAPI_describe_quorum || key == KAPI_add_raft_voter ||
           key == KAPI_remove_raft_voter || key == KAPI_unregister_broker ||
           key == KAPI_unregister_controller;
}

size_t kroutes_select(bool has_roles, struct kroute *to)
{
    size_t n = 0;
    for (const struct kroute *r = kroutes; r < kroutes + kroutes_n; r++) {
        if (has_roles || !needs_roles(r->key)) {
            to[n++] = *r;
        }
    }
    return n;
}
