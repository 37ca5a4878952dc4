// SPDX-License-Identifier: Apache-2.0
//
// Requests to any other broker, over one connection for each use, which is made when it is first
// needed. Requests of one use wait for each other. Followers fetch over connections of their
// own: replicas.h.
#pragma once

#include <sys/queue.h>

#include "base/arena.h"
#include "base/buf.h"
#include "broker/base/timers.h"

struct env_event;
struct kpeers_conn; // to one broker

// A marker of a transaction can wait long for a replica, which only a request from or to the
// controller may bring back. Producers must not wait behind it either.
enum kpeers_use { KPEERS_MARKERS, KPEERS_VERIFICATIONS, KPEERS_TO_BROKERS, KPEERS_TO_CONTROLLER };

enum { KPEERS_PARTITIONS_MAX = 10000 }; // in a shared request, unless one call alone has more

struct kpeers_call;

// A kind of request that carries all the calls that have gathered behind the previous one.
struct kpeers_shared {
    enum kpeers_use use; // no other kind has it
    int16_t key, first_version, last_version;
    // Returns the request's struct.
    const void *(*make)(struct arena *mem, struct kpeers_call *const *calls, int32_t n);
};

struct kpeers_call {
    TAILQ_ENTRY(kpeers_call) link;
    struct buf frame;
    enum kpeers_use use;
    // Only for kpeers_share().
    uint64_t subject;   // a response cannot tell two calls with the same one apart
    int32_t partitions; // that it names
    bool unsupported;   // out: there is no answer, because the broker lacks these versions
    // Called once, never from inside kpeers_request(). answer: the response's struct, valid during
    // the call. NULL: there is none, and it is not known whether the other one has got the request.
    void (*done)(struct kpeers_call *c, const void *answer);
    void *owner;
};
TAILQ_HEAD(kpeers_calls, kpeers_call);

struct kpeers {
    struct env *env;
    struct kloop *loop;
    const struct ksettings *set;
    const struct kmetadata *meta;
    struct kauth *auth;
    LIST_HEAD(, kpeers_conn) lines;
    uint64_t dials; // so far
};

void kpeers_fini(struct kpeers *peers); // all connections are closed
// c->done is set, and *c stays where it is until the call of it.
void kpeers_request(struct kpeers *peers, int32_t broker, int16_t key, int16_t version,
                    const void *msg, struct kpeers_call *c);
// The same for a part of a request. c->done gets the whole response.
void kpeers_share(struct kpeers *peers, int32_t broker, const struct kpeers_shared *kind,
                  struct kpeers_call *c);
// Ends a connection. Its calls end without an answer, at once or soon.
void kpeers_disconnect(struct kpeers *peers, int32_t broker, enum kpeers_use use);
// The same for each broker whose registration has ended: its machine may be gone without a trace.
void kpeers_on_brokers(struct kpeers *peers);
void kpeers_run(struct kpeers *peers);                                  // ends a round
bool kpeers_on_event(struct kpeers *peers, const struct env_event *ev); // false: somebody else's
void kpeers_close(struct kpeers *peers);
bool kpeers_are_closed(const struct kpeers *peers);
