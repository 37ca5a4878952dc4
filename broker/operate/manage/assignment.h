// SPDX-License-Identifier: Apache-2.0
//
// What the consumers of a classic group tell each other: subscriptions and assignments. Other
// members write these bytes, and no broker checks them. Kafka: ConsumerProtocol.
#pragma once

#include "broker/operate/manage/groups.h"

// Of a member that has given up all its partitions.
struct slice kassignment_subscribe(struct arena *a, const struct slice *topics, int32_t n);
// NULL: the bytes are malformed. The names point into them.
struct kmanage_assigned *kassignment_decode(struct arena *a, struct slice bytes, int32_t *n);

// The topics of all members, for their leader.
struct kassignment_topics {
    struct slice *names; // sorted
    int32_t *partitions; // The caller sets their numbers.
    int32_t n;
};

struct kassignment_topics kassignment_topics(struct arena *a, const struct join_group_response *r);
// Returns an assignment for each member. NULL: the subscriptions are too large.
struct sync_group_request_assignment *kassignment_make(struct arena *a,
                                                       const struct join_group_response *r,
                                                       const struct kassignment_topics *topics);
