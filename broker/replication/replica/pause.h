// SPDX-License-Identifier: Apache-2.0
//
// struct kreplica_pause: lets an operation on a replica wait for the bucket. The operation goes on
// from the loop when it is woken, or when the replica's role has ended.
#pragma once

#include "broker/replication/remote/wait.h"
#include "broker/replication/replica/replica.h"

struct kreplica_pause {
    struct kremote_wait wait; // first
    struct kreplica *replica; // NULL: its role has ended
    void (*resume)(struct kreplica_pause *x);
    struct kreplicas *rm;
    struct kreplica_watch watch;
    struct ktimer timer;
    LIST_ENTRY(kreplica_pause) link;
};

void kreplica_pause_init(struct kreplica_pause *x, struct kreplica *p,
                         void (*resume)(struct kreplica_pause *x));
void kreplica_pause_fini(struct kreplica_pause *x);
void kreplica_pause_for(struct kreplica_pause *x, int64_t ms); // at most
void kreplica_pauses_end(struct kreplicas *rm);                // in each round of a stop
