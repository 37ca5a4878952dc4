// SPDX-License-Identifier: Apache-2.0
//
// What this broker asks a controller of Apache Kafka: other in-sync replicas (AlterPartition), and
// that others lead before it stops (ControlledShutdown). A controller of ours sees both in the
// znodes. If the controller cannot be reached, in-sync replicas are changed there as well.
#pragma once

#include "broker/peer/pool.h"
#include "broker/replica/replica.h"

struct kto_controller {
    struct kpeers_call call;
    int32_t asked;       // the controller that has not answered the call; -1: none
    struct ktimer again; // set: no ControlledShutdown is sent until then
    TAILQ_HEAD(kcall_list, kcall) due, sent, barred;
    bool leaves, may_leave; // ControlledShutdown is due; it has succeeded
};

void kto_controller_init(struct kreplicas *rm);
void kto_controller_fini(struct kreplicas *rm);
// Takes over an ask KCLUSTER_ALTER_ISR. False: it is the cluster's, as no broker of Apache Kafka
// controls.
bool kto_controller_alter(struct kreplica *p, struct kcluster_change *ask);
// Asks the controller, of either kind, to let others lead. The second says whether they do.
void kto_controller_leave(struct kreplicas *rm);
bool kto_controller_has_left(const struct kreplicas *rm);
void kto_controller_run(struct kreplicas *rm); // ends a round: sends what is due
