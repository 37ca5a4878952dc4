// SPDX-License-Identifier: Apache-2.0
//
// The table of routes.def.
#include "broker/api/handlers.h"
#include "broker/metadata/acl.h"

#define OPEN                     \
    {                            \
        KRULE_OPEN, 0, 0, "", "" \
    }
#define CLUSTER(op, q, a)                              \
    {                                                  \
        KRULE_CLUSTER, KACL_CLUSTER, KACL_##op, #q, #a \
    }
#define GROUP(op, q, a)                            \
    {                                              \
        KRULE_GROUP, KACL_GROUP, KACL_##op, #q, #a \
    }
#define TXN(op, q, a)                                       \
    {                                                       \
        KRULE_TXN, KACL_TRANSACTIONAL_ID, KACL_##op, #q, #a \
    }
#define EACH(on, op, q, a)                       \
    {                                            \
        KRULE_EACH, KACL_##on, KACL_##op, #q, #a \
    }
#define CONFIGS(op, q, a)                   \
    {                                       \
        KRULE_CONFIGS, 0, KACL_##op, #q, #a \
    }

const struct kroute kroutes[] = {
#define ROUTE(name, first, last, ...)         \
    {KAPI_##name, first, last, kserve_##name, \
     .rules = (const struct kaccess_rule[]){__VA_ARGS__, {0}}},
#include "broker/api/routes.def"
#undef ROUTE
};

const size_t kroutes_n = sizeof(kroutes) / sizeof(*kroutes);
