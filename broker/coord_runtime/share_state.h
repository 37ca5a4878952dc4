// SPDX-License-Identifier: Apache-2.0
//
// struct kshare_state_op: an operation on the durable state of one share partition, at whichever
// broker coordinates it. Operations that begin in one round share requests and appends. Those for
// one share partition may overtake each other. Kafka: PersisterStateManager.
#pragma once

#include "broker/share_state/request.h"

struct kcoordinators;

// While the coordinator is missing, loading or out of reach, the operation is retried for so long.
// It then fails with COORDINATOR_NOT_AVAILABLE, as it does at once when the broker stops.
enum { KSHARE_STATE_RETRIES_MS = 15000 };

struct kshare_state_op {
    // The result is valid during the call, which may begin and cancel operations. Success means
    // that the ISR of __share_group_state has the change, and all that a READ returns.
    void (*done)(struct kshare_state_op *op, const struct kshare_state_result *result);
    void *owner;
    struct kshare_state_call *call; // NULL unless the operation is in flight
};

// Copies the request with all that it points to. `done` always follows, and never inside this call.
void kshare_state_begin(struct kcoordinators *rt, struct kshare_state_op *op,
                        const struct kshare_state_request *request);
// `done` is not called, and *op may be freed. A change may still take effect. It does nothing if
// the operation is not in flight.
void kshare_state_cancel(struct kshare_state_op *op);
