// SPDX-License-Identifier: Apache-2.0
//
// What the two kinds of controller with metadata in znodes have in common. One can follow the other
// while proposals are in flight, so both work on the same queues.
#pragma once

#include "broker/replication/controller/to_controller.h"

struct kqueued_change {
    TAILQ_ENTRY(kqueued_change) link;
    struct kcluster_change *change;
};

void kto_znodes_fini(struct kreplicas *rm);
// Takes over a change of the type KCLUSTER_ALTER_ISR, and writes it. With `asks_first`, its first
// attempt goes to the queue `due` instead.
void kto_znodes_propose_isr(struct kreplica *p, struct kcluster_change *change, bool asks_first);
// Whether the replica, which may be NULL, still waits for the result of the change with this id.
bool kto_znodes_is_awaited(const struct kreplica *p, uint64_t id);
// Returns the replica if it still waits for the result of the change, or NULL.
struct kreplica *kto_znodes_find_waiting(const struct kreplicas *rm,
                                         const struct kcluster_change *change);
// Writes the proposals that are still open, and frees the others.
void kto_znodes_write(struct kreplicas *rm, struct kqueued_changes *all);
void kto_znodes_leave(struct kreplicas *rm);
bool kto_znodes_has_left(const struct kreplicas *rm);
// Ends a round. Returns whether proposals or the wish to leave are due, and can be sent now.
bool kto_znodes_run(struct kreplicas *rm);
