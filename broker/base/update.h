// SPDX-License-Identifier: Apache-2.0
//
// The messages between the broker's core and broker/zk, which talks to the coordination
// service. Neither waits for the other. News reaches the core as a message of env (ENV_JOB_DONE),
// and the core asks for changes with a struct kcluster_change.
#pragma once

#include "base/arena.h"
#include "env.h"

struct kcluster_partition {
    int32_t leader, leader_epoch; // -1: none
    int32_t version;              // of the znode with its state, Kafka's partition epoch; -1: none
    const int32_t *replicas, *isr;
    int32_t replicas_n, isr_n;
    // While it is being reassigned: those of its replicas that are new, and those that will go.
    const int32_t *adding, *removing;
    int32_t adding_n, removing_n;
    // The mzxid of the znode with its state. A state without a leader keeps that of the state
    // before, because nobody could check whether its in-sync replicas had crashed in between.
    int64_t written;
    // The state names this broker as the leader, but is older than a crash in which the broker may
    // have lost records. It counts only if a controller that knows of the new start repeats it.
    bool doubted;
    bool before_crash; // the state is older than such a crash, whoever leads
    bool before_start; // the partition had a state before this process registered
    // The leader has reported that it is incomplete, and the controller has found no better one.
    bool forced;
};

// Why a replica should not be in the ISR, from the mildest reason to the worst.
enum kflaw {
    KFLAW_NONE,
    KFLAW_FULL,      // its disk has no space
    KFLAW_DAMAGED,   // some of its records cannot be read
    KFLAW_INCOMPLETE // it may have lost records that it has acknowledged
};

// What a broker reports of a replica that has a flaw, or whose partition has no leader.
struct kcluster_condition {
    struct slice topic;
    int32_t partition;
    enum kflaw flaw;
    int32_t leader_epoch; // the latest one that the broker knows
    // If that epoch has no leader: the last epoch in the log, and its offsets. Otherwise -1.
    int32_t log_epoch;
    int64_t end, high_watermark;
};

struct kcluster_setting {
    struct slice key, value;
};

struct kcluster_topic {
    struct slice name;
    uint8_t id[16];  // all zero: none
    int64_t created; // czxid of its znode
    int32_t version; // of its znode
    bool deleting;   // its replicas are to be removed; then comes an ask KCLUSTER_FORGET
    // One transaction has created its znode and that of its settings. Kafka never does that. For a
    // coordinator's topic only the release with the former hash did (ktext_partition_by).
    bool created_at_once;
    const struct kcluster_partition *partitions;
    int32_t partitions_n;
    const struct kcluster_setting *settings; // that differ from the broker's
    int32_t settings_n;
    int32_t settings_version; // grows with each change; 0: there never was one
};

// What an administrator wants for a partition.
struct kcluster_target {
    struct slice topic;
    int32_t partition;
    const int32_t *replicas; // unless it is about the preferred leader
    int32_t replicas_n;
};

struct kcluster_endpoint {
    struct slice listener, host;
    int32_t port;
    struct slice protocol; // "PLAINTEXT", "SASL_SSL"
};

struct kcluster_broker {
    int32_t id;
    struct slice rack; // null: none
    int64_t epoch;     // czxid of its registration
    bool ours;         // a reeve-broker
    const struct kcluster_endpoint *endpoints;
    int32_t endpoints_n;
    bool reports; // it reports the conditions of its replicas
    bool crashed; // ours: it may have lost records before its start
    int64_t born; // ours: the epoch of the first registration of its process; 0: this one
    bool too_old; // its inter.broker.protocol.version is below 2.7
};

// What a partition means for the broker that the controller tells of it.
enum kctl_part {
    KCTL_KNOWS,  // UpdateMetadata only. The others are a part of that, too
    KCTL_HOLDS,  // LeaderAndIsr
    KCTL_STOPS,  // StopReplica
    KCTL_DELETES // StopReplica, and its files are to be deleted
};

enum { KCTL_LEADER_DELETED = -2 };

// One partition in a message from or to the controller.
struct kctl_item {
    enum kctl_part part;
    struct slice topic;
    uint8_t topic_id[16];
    int32_t partition;
    struct kcluster_partition state; // leader KCTL_LEADER_DELETED: the topic goes
    const int32_t *offline;          // brokers that run and cannot use their replicas
    int32_t offline_n;
    int16_t error; // in the answer to KCLUSTER_ALTER_PARTITION
};

// Copies items with all that they point to.
struct kctl_item *kctl_items_copy(struct arena *a, const struct kctl_item *from, int32_t n);
int32_t *kcluster_ids_copy(struct arena *a, const int32_t *ids, int32_t n);
bool kcluster_ids_have(const int32_t *ids, int32_t n, int32_t id);

// The other broker in a message from or to the controller.
struct kcluster_party {
    int32_t id;
    int64_t epoch;
    int32_t controller_epoch; // ORDERS, OBEYED
    bool first;               // ORDERS: they repeat all that the controller knows
};

// The state of the session with the coordination service.
enum kcluster_session { KCLUSTER_CONNECTED, KCLUSTER_DISCONNECTED, KCLUSTER_EXPIRED };

enum kcluster_update_type {
    KCLUSTER_BROKERS,       // brokers: all that live; number: changes whenever one starts
    KCLUSTER_CONTROLLER,    // number: the id of the controller; -1: none
    KCLUSTER_TOPIC,         // topic: new, or changed
    KCLUSTER_TOPIC_DELETED, // topic: only its name; it exists no longer
    KCLUSTER_ENTITY,        // topic: the settings of a user, client, address or broker. Its name is
                            // their path below /config, such as users/U/clients/C
    KCLUSTER_READY,         // the first time that all of the above has been told
    KCLUSTER_RESULT,        // ask, error, text, number, items
    KCLUSTER_TO_BROKER,     // party, items: this controller tells a broker of Apache Kafka
    KCLUSTER_SESSION,       // number: enum kcluster_session
    KCLUSTER_FAILED,        // text: why this broker cannot be a part of the cluster
    KCLUSTER_LEFT           // the answer to KCLUSTER_LEAVE, and the last news
};

struct kcluster_update {
    struct env_job job; // first: env delivers it as a message
    enum kcluster_update_type type;
    struct arena mem; // holds all that it points to
    const struct kcluster_broker *brokers;
    int32_t brokers_n;
    const struct kcluster_topic *topic;
    uint64_t change;
    int16_t error; // enum kerr
    struct slice text;
    int64_t number;
    struct kcluster_party party;
    struct kctl_item *items;
    int32_t items_n;
};

struct kcluster_update *kcluster_update_new(enum kcluster_update_type type);
struct kcluster_update *kcluster_update_of(struct env_job *job); // NULL: it is another job
void kcluster_update_free(struct kcluster_update **n);

// Those up to KCLUSTER_DELETE change znodes, and have an answer.
enum kcluster_change_type {
    KCLUSTER_CREATE,    // topic, with the replicas of each partition
    KCLUSTER_GROW,      // topic: more partitions, the old ones included
    KCLUSTER_CONFIGURE, // topic: all its settings. number of the answer: their new version
    // topic: what changes of that which KCLUSTER_ENTITY tells. A setting with a null value is
    // removed. ACLs are added, or removed with removes_acls. The answer is that of CONFIGURE
    KCLUSTER_CONFIGURE_ENTITY,
    KCLUSTER_REASSIGN, // wishes: other replicas
    KCLUSTER_PREFER,   // wishes: their first replicas are to lead
    KCLUSTER_UNCLEAN,  // wishes: any replica is to lead. Only the controller takes it
    // topic: its name and version, and one partition as its leader wants it; brokers_version
    KCLUSTER_ALTER_ISR,
    KCLUSTER_DELETE,       // topic: its name
    KCLUSTER_FORGET,       // the same; its replicas are gone. There is no answer
    KCLUSTER_PRODUCER_IDS, // number of the answer: the first of KCLUSTER_PRODUCER_BLOCK new ids
    KCLUSTER_OFFLINE,      // wishes: all replicas that this broker cannot use. There is no answer
    KCLUSTER_CONDITIONS,   // conditions: all that there are to report. There is no answer
    // The result of KCLUSTER_TO_BROKER. party, error; wishes: offline replicas. There is no answer
    KCLUSTER_BROKER_RESPONSE,
    KCLUSTER_ALTER_PARTITION, // party, items. The result has the same items as they are now
    KCLUSTER_SHUTDOWN, // party: ControlledShutdown. The answer has the items that it still leads
    KCLUSTER_RESIGN,   // the broker is about to stop: others lead from now on. There is no answer
    KCLUSTER_LEAVE     // the broker stops
};

enum { KCLUSTER_PRODUCER_BLOCK = 1000 };

struct kcluster_change {
    enum kcluster_change_type type;
    uint64_t id; // chosen by the core; the answer has it in `ask`
    struct arena mem;
    struct kcluster_topic topic;
    int32_t partition; // ALTER_ISR: which one
    // ALTER_ISR: it fails unless KCLUSTER_BROKERS still has this number; -1: it adds no replica.
    int32_t brokers_version;
    bool removes_acls;
    struct kcluster_condition *conditions;
    int32_t conditions_n;
    struct kcluster_target *targets;
    int32_t targets_n;
    struct kcluster_party party;
    struct kctl_item *items;
    int32_t items_n;
    int16_t error;
    void *owner; // this and `number`: of whoever it was given to
    int64_t number;
};

struct kcluster_change *kcluster_change_new(enum kcluster_change_type type, uint64_t id);
void kcluster_change_free(struct kcluster_change **a);
// Adds a wish without replicas. The result is valid until the next one is added.
struct kcluster_target *kcluster_change_add_target(struct kcluster_change *a, struct slice topic,
                                                   int32_t partition);

// How the core reaches broker/cluster. The callee takes over the ask and only enqueues it.
struct kcluster_port {
    void (*ask)(void *ctx, struct kcluster_change *a);
    void *ctx;
};
