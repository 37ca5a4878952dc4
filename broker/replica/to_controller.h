// SPDX-License-Identifier: Apache-2.0
//
// Sends AlterPartition and ControlledShutdown to a controller of Apache Kafka in ZooKeeper mode. A
// controller that is a reeve-broker reads both from the znodes instead. If the controller cannot be
// reached, the ISR is changed in the znodes as well.
#pragma once

#include "broker/peer/pool.h"
#include "broker/replica/replica.h"

struct kto_controller {
    struct kpeers_call call;
    int32_t target;      // the controller to which the call is in flight; -1: none
    struct ktimer retry; // while it is set, no ControlledShutdown is sent
    TAILQ_HEAD(kqueued_changes, kqueued_change) due, sent, barred;
    bool leaves, may_leave;     // ControlledShutdown is due; it has succeeded
    struct kchange resignation; // takes the place of that request in KRaft
};

void kto_controller_init(struct kreplicas *rm);
void kto_controller_fini(struct kreplicas *rm);
// Takes over a change of the type KCLUSTER_ALTER_ISR. Returns false if the caller has to write it
// to the znodes instead.
bool kto_controller_alter(struct kreplica *p, struct kcluster_change *change);
// Requests that the controller, of any kind, moves the leaderships away from this broker.
void kto_controller_leave(struct kreplicas *rm);
bool kto_controller_has_left(const struct kreplicas *rm);
void kto_controller_run(struct kreplicas *rm); // ends a round: sends what is due
