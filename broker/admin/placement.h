// SPDX-License-Identifier: Apache-2.0
//
// Chooses the brokers for the replicas of new partitions.
#pragma once

#include "broker/admin/change.h"

// The wanted number of replicas, but at most the number of brokers.
int32_t kplacement_replicas(const struct kadmin *admin, int64_t wanted);
int32_t kplacement_uncordoned(const struct kadmin *admin); // brokers without cordoned.log.dirs=*
// Gives the change's topic n partitions, spread over the brokers and racks, and returns them.
struct kcluster_partition *kplacement_assign(struct kadmin *admin, struct kcluster_change *change,
                                             int32_t n, int32_t replicas);
// Whether a partition can have these replicas: registered, uncordoned brokers, each named once.
bool kplacement_is_valid(const struct kadmin *admin, const int32_t *ids, int32_t n);
