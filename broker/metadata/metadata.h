// SPDX-License-Identifier: Apache-2.0
//
// struct kmetadata: what this broker knows of the cluster. Updates come from broker/cluster/zk.
// Applying an update returns what has changed, and broker/server passes that to the other parts.
#pragma once

#include "broker/base/loop.h"
#include "broker/metadata/broker_config.h"
#include "broker/metadata/chronicle.h"
#include "broker/metadata/entities.h"
#include "broker/metadata/leaders.h"
#include "broker/metadata/topics.h"

struct kbroker_self {
    int32_t id;
    const char *cluster_id;
    const char *host_name; // advertised for a listener without a host
    int64_t process;       // as in struct kcluster_broker
    bool under_kafka;      // the controllers are Apache Kafka's, in KRaft mode
};

struct kmetadata {
    struct env *env;
    const struct ksettings *set;
    struct kbroker_self self;
    struct kbroker_config config; // has the settings in force, to which `set` of all parts points
    struct ktopics topics;
    struct kleaders leaders;
    struct kentities entities;
    struct kfeatures features;
    struct kchronicle chronicle;
    struct kcluster_update *brokers;              // the latest; NULL: none yet
    struct kcluster_update *versions;             // the same, of Kafka's controllers
    const struct kcluster_broker **brokers_by_id; // the live ones, in the memory of `brokers`
    int32_t controller;                           // -1: none
    bool has_entities; // all users and ACLs, so logins and heartbeats are served
    bool ready;        // the metadata are complete, so requests are served
    uint64_t version;  // grows with each change
};

// What is removed is no longer in the tables, and stays valid until kmetadata_delta_fini().
struct kmetadata_delta {
    struct ktopic *removed_topic, *topic;    // the latter is new or changed
    struct kentity *removed_entity, *entity; // a changed one is removed and added
    // Only these partitions of a topic have changed. `topic` is then NULL.
    struct {
        struct ktopic *topic;
        const int32_t *indexes;
        int32_t n;
        bool is_reassigned; // one of them has other replicas
    } partitions;
    bool brokers, controller, features, became_ready;
    bool is_after_gap;             // as in the update
    bool ends_transactions_2;      // transaction.version has fallen below 2
    bool settings;                 // of this broker, and so perhaps of all topics
    struct kcluster_update *spent; // an update that is no longer needed
};

// `file` has the settings of server.properties.
void kmetadata_init(struct kmetadata *meta, struct kloop *loop, const struct ksettings *file,
                    struct kbroker_self self);
void kmetadata_fini(struct kmetadata *meta);

// Takes ownership of the update.
struct kmetadata_delta kmetadata_apply(struct kmetadata *meta, struct kcluster_update *n);
void kmetadata_delta_fini(struct kmetadata_delta *d);

// The versions of a request at Kafka's controllers. NULL: they do not serve it.
const struct kcluster_api *kmetadata_controller_api(const struct kmetadata *meta, int16_t key);
