// SPDX-License-Identifier: Apache-2.0
//
// What `kafka-storage format` or `reeve-broker format` has left in the directories of a node:
//
//   meta.properties       in each directory: the ids of the cluster, the node and the directory
//   __cluster_metadata-0/00000000000000000000-0000000000.checkpoint
//                         in metadata.log.dir: the first voters; since Kafka 4.4 also the users
//                         and the levels of the features
//   bootstrap.checkpoint  the users and the levels, from earlier releases
//
// The files stay as they are. They matter only until the cluster is founded.
#pragma once

#include "broker/base/features.h"
#include "broker/config/settings.h"
#include "env.h"

struct kformat_user {
    const char *name;
    const char *mechanism;  // "SCRAM-SHA-256"
    const char *credential; // "salt=...,stored_key=...,server_key=...,iterations=N", as in znodes
};

struct kformat {
    const char *cluster_id;     // NULL: no directory has one
    uint8_t directory_id[16];   // of metadata.log.dir; zero: it has none
    struct kcontroller *voters; // of --standalone or --initial-controllers
    size_t voters_n;
    bool only_joins; // formatted with --no-initial-controllers, and the settings name no voters
    struct kformat_user *users;
    size_t users_n;
    struct kfeatures features; // epoch 0: the format has chosen no levels
    bool is_used;              // a broker has served from these log directories before
    bool is_of_kafka;          // some directory has been used in KRaft mode, and is not guarded
    bool is_guarded;           // some directory is (broker/cluster/takeover/guard.h)
    bool has_kraft_log;        // metadata.log.dir has Kafka's metadata log
    // Some directory has been used with this program's controllers, or with ZooKeeper. Its
    // partitions may be newer than what Kafka's controllers know.
    bool is_taken_over;
};

// Reads log.dirs and metadata.log.dir of a node with process.roles, before any loop runs. Changes
// nothing, not even a lock file. Missing and empty directories are fine. Logs why it refuses:
// another node.id, differing cluster ids, or damage.
must_check enum err kformat_read(struct env *env, const struct ksettings *s, struct arena *mem,
                                 struct kformat *f);
