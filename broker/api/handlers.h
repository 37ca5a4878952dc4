// SPDX-License-Identifier: Apache-2.0
//
// struct khandlers: the parts that the handlers of requests work with. A handler translates between
// a request and operations of these parts. It never waits: it responds when an operation is done.
#pragma once
#include "broker/api/produce_refusals.h"
#include "broker/net/authorize.h"
#include "broker/net/request.h"

struct kpending;
struct kpending_item;
struct kcluster_broker;
struct kconfig_change;
struct kcoordinator;
struct kcoordinator_call;

struct khandlers {
    struct env *env;
    struct kloop *loop;
    const struct ksettings *set;
    struct kmetadata *meta;
    struct kauth *auth;
    struct kstore *store;
    struct knet *net;
    struct kadmin *admin;
    struct kreplicas *replicas;
    struct kcoordinators *coordinators;
    struct krefusals refusals;
    uint64_t metadata_answers; // so far
};

extern const struct kroute kroutes[];
extern const size_t kroutes_n;

// A request has a precheck or a filter only if its row names one.
#define ROUTE(name, ...)                                         \
    void kserve_##name(struct khandlers *h, struct krequest *r); \
    enum kaccess kprecheck_##name(struct krequest *r);           \
    void kfilter_##name(struct krequest *r, void *response);
#include "broker/api/routes.def"
#undef ROUTE

// The request that owns an operation.
static inline struct krequest *krequest_of(void *owner)
{
    return owner;
}

// The address of a broker under the listener that the client came in on. NULL: it has none.
const struct kcluster_endpoint *kbroker_endpoint(const struct khandlers *h,
                                                 const struct krequest *r,
                                                 const struct kcluster_broker *of);
// A request that changes the cluster (admin/pending.h). `finish` responds, perhaps at once.
struct kpending *kpending_of(struct krequest *r, int32_t items_n,
                             void (*finish)(struct kpending *a));
void kpending_serve(struct kpending *a, int32_t timeout_ms);
// keep: the settings that are not named stay.
void kbroker_config_alter(struct khandlers *h, struct kpending *a, struct kpending_item *i,
                          struct kconfig_change *changes, int32_t n, bool keep, bool only_check);
// A request for a coordinator, whose response becomes the client's.
struct kcoordinator_call *kcoordinator_call_of(struct krequest *r);
void kcoordinator_serve(struct kcoordinator *c, struct kcoordinator_call *call);
