// SPDX-License-Identifier: Apache-2.0
//
// The topics of the coordinators, and the list of remote segments: their settings at creation, and
// how they get their replicas.
//
// A single broker must work with the default replication factor of 3. So unless that setting is
// given, such a topic is created with fewer replicas in a smaller cluster. When enough brokers have
// joined, the leader of its first partition requests a reassignment that adds the missing replicas.
// Under Kafka's controllers the topic waits for enough brokers, as it does at Kafka's brokers.
#pragma once

#include "broker/outbound/changes/change.h"

enum { KINTERNAL_TOPICS = 4 };

struct kinternal_check {
    int32_t brokers; // how many were registered at the last check of the topic; 0: never checked
    struct kchange reassignment;
};

// The numbers of partitions and replicas for a new topic.
struct ktopic_shape {
    int64_t partitions, replicas;
};

// Whether the broker creates the topic for itself. Clients see the list of segments as a usual one.
bool kinternal_topic_is(const struct kadmin *admin, struct slice name);
// The name must be that of an internal topic.
struct ktopic_shape kinternal_topic_shape(const struct kadmin *admin, struct slice name);
// Adds the settings with which Kafka creates the change's topic, which must be an internal one.
void kinternal_topic_configure(const struct kadmin *admin, struct kcluster_change *change);

void kinternal_topics_check(struct kadmin *admin); // after topics or brokers have changed
