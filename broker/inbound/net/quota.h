// SPDX-License-Identifier: Apache-2.0
//
// struct kquotas: enforces the quotas of clients. All connections that a quota counts together
// share one account. Their traffic is charged to it, and the quota's rate pays it off. A client
// that owes more than ten seconds' worth gets its response with throttle_time_ms, and is not served
// until the excess is paid.
#pragma once

#include "broker/base/rate.h"
#include "broker/base/timers.h"
#include "broker/inbound/net/request.h"
#include "broker/metadata/entities.h"

enum kquota { KQUOTA_PRODUCE, KQUOTA_FETCH, KQUOTA_REQUESTS, KQUOTA_MUTATIONS, KQUOTAS };

enum { KTHROTTLED_MAX = 100 };

// The delays that one account has caused lately.
struct kthrottled {
    enum kquota kind;
    char *entity;   // as kentity_path() gives it; NULL: those for which there is no room
    int64_t period; // the later of the two
    struct {
        int64_t ms, n;
    } delays[2]; // indexed by the parity of the period
};

// The mean of the last 30 to 60 s, or 0 if there was no delay.
double kthrottled_mean_ms(const struct kthrottled *t, struct mono now);

struct kquotas {
    struct kthrottled throttled[KQUOTAS + KTHROTTLED_MAX]; // the first ones have no entity
    size_t throttled_n;
    struct knames accounts;
    size_t bytes;             // of the accounts
    size_t quotas_n[KQUOTAS]; // how many quotas of each kind the cluster has
    uint64_t changes;         // grows whenever pointers to accounts become invalid
};

// The accounts of one connection. They are valid while `changes` equals that of struct kquotas.
struct kquota_client {
    uint64_t changes;
    char *client;                       // the client id of the accounts, or NULL
    struct kaccount *accounts[KQUOTAS]; // NULL: there is no quota
    struct ktimer timer;                // runs while the client is throttled
};

void kquotas_init(struct kquotas *t, uint64_t seed);
void kquotas_fini(struct kquotas *t);
// An entity has been added or removed. e may be NULL.
void kquotas_on_entity(struct knet *net, const struct kentity *e, bool is_added);
// Throttles the connection: it is neither read nor served for this time.
void kquotas_hold(struct kconn *c, int32_t ms);
void kquotas_drop(struct kconn *c); // when the connection is freed

// Charges the bytes of a request and its response. Returns the throttle time in milliseconds.
int32_t kquotas_on_response(struct krequest *r);
// Charges the time that a handler has taken.
void kquotas_on_work(const struct krequest *r, double ms);
// Whether the client is within its quota for creating and deleting partitions.
bool kquotas_may_mutate(const struct krequest *r);
void kquotas_on_mutations(const struct krequest *r, int64_t partitions);
// The most bytes of records for one response to a consumer, so that it does not exceed the quota.
int64_t kquotas_room(const struct krequest *r);
// The time over which a rate is an average. A client may use that much of its quota at once.
int32_t kquotas_span_ms(const struct knet *net);
