// SPDX-License-Identifier: Apache-2.0
//
// meta.properties: which broker of which cluster a log directory belongs to. The broker writes
// version 0. Version 1 comes from a format, and a takeover replaces that number with PLOG_GUARD.
//
// A directory is Kafka's if the metadata of its partitions are in a KRaft log. That log may be in
// another directory, so partitions without a generation file (incomplete.h) are a sign of it, too.
#pragma once

#include "broker/storage/files/names.h"

#define PLOG_LOCK_FILE            ".lock"
#define PLOG_OWNER_FILE           "meta.properties"
#define PLOG_KRAFT_FIRST_SNAPSHOT "00000000000000000000-0000000000.checkpoint"
// A version that Kafka cannot read, and shows in its log (broker/cluster/takeover/guard.h).
#define PLOG_GUARD "taken-over-by-reeve-broker"

enum { PLOG_CLUSTER_ID_MAX = 64 };

// The owner in meta.properties. broker_id -1 and an empty cluster_id: no owner yet.
struct plog_owner {
    int32_t broker_id;
    char cluster_id[PLOG_CLUSTER_ID_MAX];
};

struct plog_identity {
    struct plog_owner owner;  // the broker id is -1 if there is no meta.properties
    bool is_formatted;        // version 1, or guarded
    uint8_t directory_id[16]; // zero: none
    bool is_used;             // a broker has claimed the directory, or it has partitions
    bool is_guarded;
    bool has_generation; // it has been used with this program's controllers or ZooKeeper
    bool has_kraft_log;  // with more than a format writes
    bool is_of_kafka;    // it has been used in KRaft mode, and is not guarded
};

// Changes nothing, and logs every failure. The directory may be missing. ERR_UNSUPPORTED: the
// version is unknown; ERR_CORRUPT: the file names no broker.
must_check enum err plog_identity_load(struct env *env, const char *dir, struct plog_identity *id);
// Replaces the file with one of version 1, or with a guarded one.
must_check enum err plog_identity_store(struct env *env, const char *dir,
                                        const struct plog_identity *id);
// For a broker with zookeeper.connect or --embedded. ERR_UNSUPPORTED also if the directory is
// Kafka's.
must_check enum err plog_owner_load(struct env *env, const char *dir, struct plog_owner *o);
// Writes the file if `now` names no broker. ERR_INVALID: `now` is another broker or cluster.
must_check enum err plog_owner_claim(struct env *env, const char *dir, const struct plog_owner *now,
                                     const struct plog_owner *want);
