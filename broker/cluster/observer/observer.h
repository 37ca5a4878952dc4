// SPDX-License-Identifier: Apache-2.0
//
// struct kobserver: the source of metadata (broker/base/update.h) under the controllers of Apache
// Kafka in KRaft mode. It runs on an env of its own, so a snapshot delays no client, and no client
// delays a heartbeat.
//
//   kobserver_new -> a finding -> kobserver_join -> updates ... KCLUSTER_LEFT -> ENV_STOP
//
// It first finds out whose controllers the settings name. Unless they are Kafka's, the caller stops
// it. It writes no file. docs/decisions/0034 has the design.
#pragma once

#include "broker/base/update.h"
#include "broker/cluster/format/format.h"

struct kobserver;

// Both must outlive the observer.
struct kobserver_options {
    const struct ksettings *set; // of the whole node
    const struct kformat *format;
};

enum kfinding {
    KFINDING_NONE,  // not yet
    KFINDING_REEVE, // the controllers are reeve-brokers
    KFINDING_KAFKA,
    KFINDING_FOREIGN // Kafka's, but the directories do not belong to them; the log says why
};

// What a broker registers.
struct kapplication {
    struct env *env;             // gets the updates
    struct kcluster_broker self; // id, rack, endpoints and dirs
    int64_t previous_epoch;      // of the last clean stop; -1: there was none
    bool has_logs;               // the directories have partitions
    bool may_be_replaced;        // the operator wants them even if they have had a successor
};

// Logs the reason of a failure.
must_check enum err kobserver_new(struct env *env, const struct kobserver_options *o,
                                  struct kobserver **ob);
void kobserver_free(struct kobserver **ob);
void kobserver_step(struct kobserver *ob, const struct env_event *ev);
void kobserver_turn(struct kobserver *ob);
bool kobserver_has_stopped(const struct kobserver *ob); // after ENV_STOP

// ---- from any thread

enum kfinding kobserver_finding(const struct kobserver *ob);
// After KFINDING_KAFKA: reads the metadata, registers the broker, and begins to post updates. The
// application is copied.
void kobserver_join(struct kobserver *ob, const struct kapplication *a);
struct kcluster_port kobserver_port(struct kobserver *ob);
struct env *kobserver_env(const struct kobserver *ob);
int64_t kobserver_epoch(const struct kobserver *ob); // of the registration; -1: there is none
