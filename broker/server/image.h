// SPDX-License-Identifier: Apache-2.0
//
// struct kmetadata: what this broker knows of the cluster. Updates come from broker/zk. Applying
// one returns what has changed, and broker/server passes that to the other parts.
#pragma once

#include "broker/server/broker_config.h"
#include "broker/server/brokers.h"
#include "broker/server/entities.h"
#include "broker/server/leaders.h"

// What is removed is no longer in the tables, and stays valid until kmetadata_delta_fini().
struct kmetadata_delta {
    struct ktopic *removed_topic, *topic;    // the latter is new or changed
    struct kentity *removed_entity, *entity; // a changed one is removed and added
    bool brokers, controller, became_ready;
    bool settings; // of this broker, and so perhaps of all topics
    struct kcluster_news *spent;
};

struct kmetadata_delta kmetadata_apply(struct kbroker *b, struct kcluster_news *n); // takes n
void kmetadata_delta_fini(struct kmetadata_delta *d);
