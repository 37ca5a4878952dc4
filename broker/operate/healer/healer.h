// SPDX-License-Identifier: Apache-2.0
//
// struct khealer: runs the planner of operate/heal on the active controller's broker.
//
//   IDLE --> ASKING: DescribeLoad to each broker --> PLANNING: kheal_plan(), in a job
//        --> STORING: the records of brokers, and the moves --> reassignments, elections --> IDLE
//
// A move is stored before it is sent, so each controller can tell it from a user's. Every broker
// notes when the others come and go, so a new controller does not begin those times anew.
#pragma once

#include "broker/base/findings.h"
#include "broker/operate/heal/heal.h"
#include "broker/replication/replica/manager.h"

struct khealer_member {
    int32_t id;
    struct kheal_watch watch;
    int64_t reported_epoch;  // in which it has last reported; -1: none
    enum kheal_mode mode;    // in that report
    bool is_slow, stays_out; // in the last round; the latter until it is restarted
};

struct khealer {
    struct kreplicas *rm;
    struct khealer_member *members; // by id: all brokers that are members or have replicas
    size_t members_n, members_cap;
    struct kheal_memory memory;
    struct ktimer timer;
    struct khealer_round *round; // NULL: it is idle
    struct mono began;           // the last round
    bool awaits_moves;           // the next round begins as soon as they have ended
    // Copies of what the last round has told the operator; null: nothing.
    struct slice advice, wait, obstacle;
    struct slice reason; // of the moves in progress
    int32_t advised_n;   // partitions
};

void khealer_init(struct khealer *h, struct kreplicas *rm);
void khealer_fini(struct khealer *h); // after the peers are closed, and the store is idle
void khealer_on_metadata(struct khealer *h, const struct kmetadata_delta *d);
void khealer_find(const struct khealer *h, struct kfindings *to);
