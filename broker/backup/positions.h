// SPDX-License-Identifier: Apache-2.0
//
// struct kpositions: an operation that collects the offsets of the groups in one partition of
// __consumer_offsets. Those of share groups come from their coordinators.
#pragma once

#include "broker/coordination/runtime/share_task.h"

struct kpositions {
    struct kshare_task shares; // first
    void (*done)(struct kpositions *op);
    void *owner;

    struct saved_groups result; // valid until kpositions_fini()
    int16_t error;              // of a share coordinator

    // Private.
    struct kcoordinators *rt;
    struct saved_position *all;
    size_t all_n, all_cap, groups_cap, items_cap;
    struct arena mem;
};

// The caller has zeroed *op, and set `done` and `owner`. The partition must be loaded. False: the
// result is there, and `done` is not called.
must_check bool kpositions_begin(struct kpositions *op, struct kcoordinators *rt,
                                 int32_t partition);
void kpositions_fini(struct kpositions *op); // zeroes it
