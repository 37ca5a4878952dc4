// SPDX-License-Identifier: Apache-2.0
//
// Turns the rows of routes.def into the table that broker/inbound/net uses.
#include "broker/inbound/api/policy.h"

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
#define NEEDS_ROLES                           .needs_roles = true
#define FORWARD                               .kind = KROUTE_FORWARD
#define CHECK_AND_FORWARD                     .kind = KROUTE_CHECK_AND_FORWARD
#define OF_ZNODES                             .kind = KROUTE_OF_ZNODES

#define RULES(...) ((const struct kaccess_rule[]){__VA_ARGS__{KRULE_END, 0, 0, "", ""}})

#define ROUTE(name, first, last, access, ...) \
    _Static_assert(sizeof(RULES(access)) > sizeof(struct kaccess_rule), #name " has no rule");
#include "broker/inbound/api/routes.def"
#undef ROUTE

const struct kroute kroutes[] = {
#define ROUTE(name, first, last, access, ...) \
    {KAPI_##name, first, last, kserve_##name, .rules = RULES(access), __VA_ARGS__},
#include "broker/inbound/api/routes.def"
#undef ROUTE
};

const size_t kroutes_n = sizeof(kroutes) / sizeof(*kroutes);

// Kafka's controllers know no groups, so they would miss a denial for one.
static enum kaccess leave_to_controller(struct krequest *r)
{
    if (!krequest_principal(r).groups.n) {
        return KACCESS_GRANTED;
    }
    return r->head.key == KAPI_create_topics ? kprecheck_create_topics(r) : KACCESS_BY_RULES;
}

size_t kroutes_select(bool has_roles, bool forwards_admin, struct kroute *to)
{
    size_t n = 0;
    for (size_t i = 0; i < kroutes_n; i++) {
        struct kroute r = kroutes[i];
        if (forwards_admin && r.kind == KROUTE_FORWARD) {
            r.serve = kserve_forwarded;
            r.precheck = leave_to_controller;
            r.filter = NULL;
        }
        if (forwards_admin ? r.kind != KROUTE_OF_ZNODES : has_roles || !r.needs_roles) {
            to[n++] = r;
        }
    }
    return n;
}
