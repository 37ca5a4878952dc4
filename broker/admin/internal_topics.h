// SPDX-License-Identifier: Apache-2.0
//
// The topics of the two coordinators: with what they are created, and how they get their replicas.
//
// A single broker must work with the default replication factor of 3. So unless that setting is
// given, such a topic is created with fewer replicas if fewer brokers run. When enough brokers have
// joined, the leader of its first partition asks for a reassignment that adds the missing replicas.
#pragma once

#include "broker/admin/change.h"
#include "broker/base/update.h"

enum { KINTERNAL_TOPICS = 2 };

struct kinternal_topics {
    struct kinternal_check {
        int32_t brokers; // how many ran at the last check of the topic; 0: there was none
        struct kchange reassignment;
    } checks[KINTERNAL_TOPICS];
};

// The numbers of partitions and replicas for a new topic.
struct ktopic_shape {
    int64_t partitions, replicas;
};

// The name must be that of an internal topic.
struct ktopic_shape kinternal_topic_shape(const struct kadmin *admin, struct slice name);
// Adds the settings with which Kafka creates the ask's topic, which must be an internal one.
void kinternal_topic_configure(const struct kadmin *admin, struct kcluster_change *ask);

void kinternal_topics_check(struct kadmin *admin); // after topics or brokers have changed
