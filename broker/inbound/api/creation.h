// SPDX-License-Identifier: Apache-2.0
//
// The checks and limits that CreateTopics, CreatePartitions and DeleteTopics share.
#pragma once
#include "broker/inbound/api/handlers.h"

// The totals of the items that one request has accepted so far.
struct kcreation {
    int64_t partitions;
    int64_t replicas_here; // includes the replicas that this broker had before
};

// These refuse the item and return false if the cluster has too few brokers, if the request creates
// too many partitions, or if this broker would need too many open files.
bool kcreation_check_replicas(struct kpending_item *i, int32_t n);
bool kcreation_add_partitions(struct kcreation *c, struct kpending_item *i, int32_t n);
bool kcreation_add_replicas(struct kcreation *c, struct kpending_item *i,
                            const struct kcluster_partition *added, int32_t added_n);
// Charges n partitions to the quota controller_mutation_rate. If the client has exceeded it, the
// item is refused from version `strict_from` of the request on. Older versions are only throttled.
bool kcreation_charge(struct kpending_item *i, int32_t n, int16_t strict_from);
// Sends the change if it is wanted. Otherwise the change is freed, and the item is done.
void kcreation_send(struct kpending_item *i, struct kcluster_change *change, bool wanted);
