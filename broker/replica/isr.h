// SPDX-License-Identifier: Apache-2.0
//
// Changes of the in-sync replicas of partitions that are led here. The partition's core proposes
// one, and the cluster is asked until it shows a newer state or refuses for good.
#pragma once

#include "broker/replica/replica.h"

struct kisr {
    TAILQ_HEAD(kproposals, kreplica) asked, failed;
    struct ktimer again; // for those that have failed
    struct ktimer lag;   // looks for followers that have fallen behind
    int64_t shrinks,
        expansions; // replicas that have left or joined the ISR of a partition led here
};

void kisr_init(struct kreplicas *rm);
void kisr_propose(struct kreplica *p); // what its core wants
// Puts the proposed ISR, or the present one, into a change of the type KCLUSTER_ALTER_ISR.
void kisr_put_state(const struct kreplica *p, bool proposed, struct kcluster_change *change);
void kisr_forget(struct kreplica *p); // the epoch has ended
// The latest decision on a partition that is led here.
void kisr_on_decision(struct kreplica *p, const struct kcluster_partition *is);
// Looks for followers that have fallen behind or have left the cluster.
void kisr_check(struct kreplicas *rm);
