// SPDX-License-Identifier: Apache-2.0
//
// struct khandlers: the parts that handlers work with, and the code that handlers share.
// A handler translates between a request and operations of these parts. It never waits: it responds
// when an operation is done.
#pragma once
#include "broker/base/alarm.h"
#include "broker/inbound/api/produce_refusals.h"
#include "broker/inbound/net/authorize.h"
#include "broker/inbound/net/request.h"
#include "broker/metadata/metadata.h"
#include "broker/outbound/changes/pending.h"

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
    struct kscrubber *scrubber;
    struct kcoordinators *coordinators;
    struct kshares *shares;
    struct krestores *restores;
    struct kkeeper *keeper; // of links
    struct krounds *rounds; // of the backup
    struct kfinder *finder; // findings.h
    struct ktimeline *timeline;
    struct ktop *top;
    struct ktelemetry *telemetry;
    struct kquorum_port *quorum; // NULL: the node has no process.roles
    size_t queries;              // that wait for their answers (query.h)
    size_t bucket_requests;      // that wait for their transfers (tier.c)
    struct krefusals refusals;
    struct kalarm alarm;         // from other brokers; broker/server/heartbeats.c takes it
    uint64_t metadata_responses; // a count, which numbers the responses
};

extern const struct kroute kroutes[];
extern const size_t kroutes_n;
// Copies the routes that a broker serves in its kind of cluster, and returns their number.
size_t kroutes_select(bool has_roles, bool forwards_admin, struct kroute *to);

// A request has a precheck or a filter only if its row names one.
#define ROUTE(name, ...)                                         \
    void kserve_##name(struct khandlers *h, struct krequest *r); \
    enum kaccess kprecheck_##name(struct krequest *r);           \
    void kfilter_##name(struct krequest *r, void *response);
#include "broker/inbound/api/routes.def"
#undef ROUTE

// Gives a list of a message n elements of a type of kmsg.h, with each field at its default.
#define KLIST_MAKE(r, list, type, n) \
    (list##_n = (n), (list) = krequest_make(r, &kmsg_##type, list##_n))
// The total length of the lists `inner` in a list, such as the partitions of all topics.
#define KLIST_TOTAL(list, inner) \
    klist_total(list, list##_n, sizeof(*(list)), offsetof(__typeof__(*(list)), inner##_n))

static inline int32_t klist_total(const void *list, int32_t n, size_t size, size_t length_at)
{
    int32_t total = 0;
    for (int32_t i = 0; i < n; i++) {
        total += *(const int32_t *)((const uint8_t *)list + (size_t)i * size + length_at);
    }
    return total;
}

static inline struct krequest *krequest_of(void *owner)
{
    return owner;
}

// For kconn.on_close: releases the fetch session and the share sessions of a connection.
void khandlers_on_close(struct khandlers *h, struct kconn *c);

// NULL: the topic or this partition of it does not exist.
const struct ktopic *ktopic_with_partition(const struct khandlers *h, struct slice name,
                                           int32_t partition);
// The address of a broker for the listener that received the request. NULL: it has none.
const struct kcluster_endpoint *krequest_endpoint(const struct krequest *r,
                                                  const struct kcluster_broker *of);

// Whether all topics have an id, and new ones get one. Topics from before Kafka 2.8 have none.
bool khandlers_have_topic_ids(const struct khandlers *h);

// ---- requests that change the cluster (changes/pending.h)

enum { KPENDING_TIMEOUT_MS = 30000 }; // for requests without a timeout of their own

// `finish` sends the response. kpending_serve() calls it at once if no item has to wait.
struct kpending *kpending_of(struct krequest *r, int32_t items_n,
                             void (*finish)(struct kpending *op));
void kpending_serve(struct kpending *op, int32_t timeout_ms);
// Passes the request of a Kafka broker to the controller. `finish` finds its result in op->result.
void kpending_forward(struct krequest *r, struct kcluster_change *change,
                      void (*finish)(struct kpending *op));

// ---- requests for a coordinator

// The coordinator's response is sent to the client, unless the caller replaces `done`.
struct kcoordinator_call *kcoordinator_call_of(struct krequest *r);
void kcoordinator_serve(struct kcoordinator *c, struct kcoordinator_call *call);
