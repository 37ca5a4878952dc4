// SPDX-License-Identifier: Apache-2.0
//
// struct kshare_state_op: an operation on the durable state of one share partition, at whichever
// broker coordinates it. Operations that begin in one round share requests and appends. Those for
// one share partition may overtake each other. Kafka: PersisterStateManager.
#pragma once

#include <sys/queue.h>

#include "broker/base/timers.h"
#include "broker/coordination/share_state/request.h"

struct kcoordinators;

// While the coordinator is missing, loading or out of reach, the operation is retried for so long.
// It then fails with COORDINATOR_NOT_AVAILABLE, as it does at once when the broker stops.
enum { KSHARE_STATE_RETRIES_MS = 15000 };

struct kshare_state_op {
    // The result is valid during the call, which may begin and cancel operations. Success means
    // that the ISR of __share_group_state has the change, and all that a READ returns.
    void (*done)(struct kshare_state_op *op, const struct kshare_state_result *result);
    void *owner;
    bool is_from_peer;              // only this broker's coordinator is asked, and only once
    struct kshare_state_call *call; // NULL unless the operation is in flight
};

// Copies the request with all that it points to. `done` always follows, and never inside this call.
void kshare_state_begin(struct kcoordinators *rt, struct kshare_state_op *op,
                        const struct kshare_state_request *request);
// `done` is not called, and *op may be freed. A change may still take effect. It does nothing if
// the operation is not in flight.
void kshare_state_cancel(struct kshare_state_op *op);

// ---- for coordinators.c

TAILQ_HEAD(kshare_state_calls, kshare_state_call);

struct kshare_state_client {
    struct kshare_state_calls due, delayed;
    LIST_HEAD(, kshare_state_peer) peers;
    bool has_news; // since the last kshare_state_run()
    struct ktimer retry;
};

void kshare_state_init(struct kcoordinators *rt);
void kshare_state_fini(struct kcoordinators *rt);
void kshare_state_on_leaders(struct kcoordinators *rt); // of __share_group_state
void kshare_state_run(struct kcoordinators *rt);
