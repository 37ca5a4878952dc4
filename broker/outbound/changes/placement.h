// SPDX-License-Identifier: Apache-2.0
//
// Chooses the brokers for the replicas of new partitions.
#pragma once

#include "broker/outbound/changes/change.h"

struct kplacement_counts {
    int32_t members; // also those that are down; at least 1
    int32_t open;    // members with a directory that is not cordoned
    int32_t up;      // open ones that can lead at once
};

struct kplacement_counts kplacement_count(const struct kadmin *admin);
// Gives the change's topic n partitions, spread over the brokers and racks, and returns them.
struct kcluster_partition *kplacement_assign(struct kadmin *admin, struct kcluster_change *change,
                                             int32_t n, int32_t replicas);
// Whether a partition can have these replicas: members that are not cordoned, each named once.
bool kplacement_is_valid(const struct kadmin *admin, const int32_t *ids, int32_t n);
// The same for a new partition, of whose brokers one must be up.
bool kplacement_can_begin(const struct kadmin *admin, const int32_t *ids, int32_t n);
