// SPDX-License-Identifier: Apache-2.0
//
// The brokers that are registered in the cluster.
#pragma once

#include "broker/base/update.h"

struct kmetadata;

void kbrokers_apply(struct kmetadata *meta, struct kcluster_update *n); // the caller frees the last
// The registration of a broker. NULL: it has none.
const struct kcluster_broker *kbrokers_find(const struct kmetadata *meta, int32_t id);
// The same for any member of the cluster, also a fenced one.
const struct kcluster_broker *kbrokers_member(const struct kmetadata *meta, int32_t id);
// Whether the broker has a session, and is not known to have failed.
bool kbrokers_is_up(const struct kmetadata *meta, int32_t id);
int64_t kbrokers_epoch_of(const struct kmetadata *meta, int32_t id); // -1: it is not registered
// Whether Kafka's controllers count a replica in that directory as online. Kafka: hasOnlineDir
bool kbrokers_has_online_dir(const struct kcluster_broker *b, struct kcluster_dir dir);
// The broker that clients are told is the controller, and to which they send administration.
int32_t kbrokers_named_controller(const struct kmetadata *meta); // -1: none
// The endpoint of a broker for the listener with this index in the settings. NULL: it has none.
const struct kcluster_endpoint *kbrokers_endpoint(const struct kmetadata *meta,
                                                  const struct kcluster_broker *of,
                                                  size_t listener);
// How many of the partitions have a replica on this broker.
int32_t kbrokers_count_own(const struct kmetadata *meta, const struct kcluster_partition *p,
                           int32_t n);
