// SPDX-License-Identifier: Apache-2.0
//
// struct kpeers: all outgoing connections of a loop (conn.h). It delivers their events and closes
// them. It also has a pool for requests to other brokers, which opens one connection for each
// broker and use when it is first needed.
#pragma once

#include <sys/queue.h>

#include "base/arena.h"
#include "base/buf.h"
#include "broker/base/loop.h"

// A transaction marker can wait long for a replica that only a request from or to the controller
// brings back. The verifications for producers must not wait behind a marker either.
enum kpeers_use {
    KPEERS_MARKERS,
    KPEERS_VERIFICATIONS,
    KPEERS_ADDITIONS, // of partitions to transactions; unlike verifications they wait for a write
    KPEERS_ORPHANS,   // asks coordinators whether they know open transactions
    KPEERS_TO_BROKERS,
    KPEERS_TO_CONTROLLER,
    KPEERS_END_OFFSETS, // for the lag of groups
    KPEERS_DEAD_LETTERS,
    KPEERS_SCRUB,
    KPEERS_LOAD, // for self-healing
    KPEERS_SHARE_STATE,
    KPEERS_SHARE_STATE_LAST = KPEERS_SHARE_STATE + 3
};

enum { KPEERS_PARTITIONS_MAX = 10000 }; // in a shared request, unless one call alone has more

struct kpeers_call {
    TAILQ_ENTRY(kpeers_call) link;
    struct buf frame;
    enum kpeers_use use;
    // Only for kpeers_share().
    uint64_t subject;   // Calls with the same subject never share a request.
    int32_t partitions; // how many the call names
    bool unsupported;   // out: the broker supports none of the versions
    // Runs once, and never inside the call that began the operation. `response` is a struct of
    // kmsg.h that is valid during the call. If it is NULL, the broker may or may not have received
    // the request.
    void (*done)(struct kpeers_call *c, const void *response);
    void *owner;
};
TAILQ_HEAD(kpeers_calls, kpeers_call);

// A kind of request that carries all the calls that were queued behind the previous request.
struct kpeers_shared {
    enum kpeers_use use; // No other kind may have this use.
    int16_t key, first_version, last_version;
    // Returns the request's struct.
    const void *(*make)(struct arena *mem, struct kpeers_call *const *calls, int32_t n);
};

enum { KPEERS_BUCKETS = 512 };

struct kpeers {
    struct env *env;
    struct kloop *loop;
    const struct ksettings *set;
    const struct kmetadata *meta;
    struct kauth *auth;
    LIST_HEAD(, kpeer) all;
    LIST_HEAD(, kpeer) connected[KPEERS_BUCKETS]; // by the id of the connection
    LIST_HEAD(, kpeers_conn) conns;               // of the pool
    LIST_HEAD(, kpeers_conn) due;                 // those of them that may have queued calls
    uint64_t dials;                               // how many dials have begun
};

void kpeers_fini(struct kpeers *peers); // after all connections are closed
// The caller sets c->done and c->use, and keeps *c in place until `done` runs.
void kpeers_request(struct kpeers *peers, int32_t broker, int16_t key, int16_t version,
                    const void *msg, struct kpeers_call *c);
// The same for a part of a request. c->done gets the whole response.
void kpeers_share(struct kpeers *peers, int32_t broker, const struct kpeers_shared *kind,
                  struct kpeers_call *c);
// Closes a connection. Its calls complete without a response, at once or soon.
void kpeers_disconnect(struct kpeers *peers, int32_t broker, enum kpeers_use use);
void kpeers_disconnect_all(struct kpeers *peers, int32_t broker);
// Disconnects each broker whose registration has ended, because its machine may have vanished.
void kpeers_on_brokers(struct kpeers *peers);
void kpeers_run(struct kpeers *peers);                                  // at the end of a turn
bool kpeers_on_event(struct kpeers *peers, const struct env_event *ev); // false: not theirs
void kpeers_close(struct kpeers *peers);
bool kpeers_are_closed(const struct kpeers *peers);
