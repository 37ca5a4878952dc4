// SPDX-License-Identifier: Apache-2.0
//
// Tells the controller of proposed ISRs, of flawed replicas and of the broker's stop. Each kind of
// controller has a file with its operations. They keep no state of their own, because the kind can
// change while proposals are in flight.
#pragma once

#include "broker/outbound/peer/pool.h"
#include "broker/replication/controller/directories.h"
#include "broker/replication/replica/replica.h"

struct kmetadata_delta;

struct kto_controller {
    struct kdirectories directories;
    int32_t epoch; // the highest in any request of a controller
    struct kpeers_call call;
    int32_t target;      // the controller to which the call is in flight; -1: none
    struct ktimer retry; // while it is set, no ControlledShutdown is sent
    TAILQ_HEAD(kqueued_changes, kqueued_change) due, sent, barred;
    bool leaves, may_leave;     // ControlledShutdown is due; it has succeeded
    struct kchange resignation; // takes the place of that request in KRaft
};

struct kcontroller_ops {
    void (*propose_isr)(struct kreplica *p, struct kcluster_change *change);
    void (*leave)(struct kreplicas *rm);
    bool (*has_left)(const struct kreplicas *rm);
    void (*run)(struct kreplicas *rm);
};

extern const struct kcontroller_ops kto_own, kto_kafka_zk, kto_kafka_kraft;

void kto_controller_init(struct kto_controller *c, struct kreplicas *rm); // `c` is zeroed
void kto_controller_fini(struct kreplicas *rm);
void kto_controller_on_metadata(struct kreplicas *rm, const struct kmetadata_delta *d);
// Requests that the controller moves the leaderships away from this broker.
void kto_controller_leave(struct kreplicas *rm);
bool kto_controller_has_left(const struct kreplicas *rm);
void kto_controller_run(struct kreplicas *rm); // ends a round: sends what is due
