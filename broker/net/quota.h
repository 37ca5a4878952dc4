// SPDX-License-Identifier: Apache-2.0
//
// Quotas in force. All connections that a quota counts together share one account. What they
// transfer is put on it, and the quota pays it off. A client whose account is above ten seconds'
// worth gets its answer, with throttle_time_ms, and is not served until the rest is paid.
#pragma once

#include "broker/base/names.h"
#include "broker/base/rate.h"
#include "broker/base/timers.h"

struct kconn;
struct krequest;
struct kentity;
struct knet;

enum kquota { KQUOTA_PRODUCE, KQUOTA_FETCH, KQUOTA_REQUESTS, KQUOTAS };

struct kquotas {
    struct knames accounts;
    size_t bytes;             // of the accounts
    size_t quotas_n[KQUOTAS]; // that the cluster has
    uint64_t changes;         // of them; accounts of earlier ones are gone
};

// What a connection knows of it.
struct kquota_client {
    uint64_t changes;
    char *client;                       // id for which the accounts were looked up; NULL: not yet
    struct kaccount *accounts[KQUOTAS]; // NULL: there is no quota
    struct ktimer timer;                // set: the client has to wait until then
};

void kquotas_init(struct kquotas *t, uint64_t seed);
void kquotas_fini(struct kquotas *t);
// An entity of the cluster comes or goes. e may be NULL.
void kquotas_on_entity(struct knet *net, const struct kentity *e, bool comes);
// The connection is neither read nor served for this time.
void kquotas_hold(struct knet *net, struct kconn *c, int32_t ms);
void kquotas_drop(struct knet *net, struct kconn *c); // at its end

// Puts the bytes of a request and its answer on the account. Returns how many milliseconds the
// client has to wait from now on.
int32_t kquotas_on_response(struct knet *net, struct krequest *r);
// The same for the time that a handler has taken.
void kquotas_on_work(struct knet *net, const struct krequest *r, double ms);
// Most bytes of records in an answer to a consumer, so that no single one exceeds the quota.
int64_t kquotas_room(struct knet *net, const struct krequest *r);
