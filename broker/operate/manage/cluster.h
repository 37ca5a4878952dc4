// SPDX-License-Identifier: Apache-2.0
//
// The state of a cluster: its brokers and disks, the quorum, the partitions, and a verdict. Only
// the Metadata must arrive. What a node does not tell, or the user may not see, is unknown.
#pragma once

#include "broker/base/common.h"
#include "broker/operate/manage/configs.h"
#include "broker/operate/manage/topics.h"

struct kmanage_disk {
    struct slice path;
    int64_t total_bytes, free_bytes; // of its file system; -1: unknown
    int64_t bytes;                   // of its replicas
    int32_t replicas;
    bool has_failed, is_cordoned;
};

enum kmanage_broker_state {
    KMANAGE_UP,     // "up"
    KMANAGE_SILENT, // "silent": the cluster lists it, but it does not answer this client
    KMANAGE_DOWN,   // "down": it is fenced, or only replicas or its role name it
};

struct kmanage_broker {
    int32_t id;
    struct slice host, rack; // null: unknown
    int32_t port;
    enum kmanage_broker_state state;
    struct kfailure failure; // why it is silent
    int32_t replicas, leaders;
    int64_t bytes; // -1: unknown
    struct kmanage_disk *disks;
    int32_t disks_n;
};

// Whether the broker is down, and still a member of the cluster.
static inline bool kmanage_is_fenced(const struct kmanage_broker *b)
{
    return b->state == KMANAGE_DOWN && b->port >= 0;
}

struct kmanage_voter {
    int32_t id;
    struct kmsg_uuid directory_id;
    struct slice listener, host; // null: unknown
    int32_t port;
    const char *role;  // "leader", "follower" or "observer"
    int64_t lag;       // offsets behind the leader; -1: unknown
    int64_t silent_ms; // since the leader has heard from it; -1: unknown
    bool is_down;
    bool is_broker;                               // it is known to have that role, too
    int64_t end_offset, fetched_at, caught_up_at; // -1: unknown
};

// {"leader": 1, "epoch": 3, "nodes": [{"id": 1, "directory_id": "base64", "host": "a",
//   "port": 9093, "role": "leader", "state": "up" or "down", "lag": 0, "silent_ms": 0,
//   "listener": "C", "end_offset": 9, "fetched_at": ms, "caught_up_at": ms}], "high_watermark": 9}
// It fails with UNSUPPORTED_VERSION in a cluster that has no quorum of controllers.
struct kmanage_quorum {
    struct ktask task;

    int32_t leader, epoch;
    int64_t high_watermark;
    struct kmanage_voter *nodes; // the voters by id, then the observers
    int32_t nodes_n, voters_n;

    struct kcall *call; // private
};

void kmanage_quorum_begin(struct kmanage_quorum *op);
void kmanage_quorum_json(struct json *j, const char *key, const struct kmanage_quorum *op);

enum kmanage_verdict {
    KMANAGE_WELL,     // "healthy"
    KMANAGE_DEGRADED, // "degraded": all is served, but with less reserve than it should have
    KMANAGE_FAILING   // "failing": some partitions cannot be read or written, or no one controls
};

enum { KMANAGE_TROUBLED_MAX = 1000 }; // partitions that the JSON lists
enum { KMANAGE_FINDINGS_MAX = 200 };

// What a broker has found. A notice has the verdict KMANAGE_WELL.
struct kmanage_finding {
    const char *kind, *text;
    enum kmanage_verdict verdict;
    int32_t broker; // the first that has reported it; -1: it follows from several answers
    bool is_in_summary;
};

// {"verdict": "degraded", "summary": "broker 3 is down; 12 partitions are short of replicas",
//  "problems": ["broker 3 is down", ...], "cluster_id": "...", "controller": 1,
//  "brokers": [{"id": 1, "host": "a", "port": 9092, "rack": null, "state": "up", "error": null,
//    "replicas": 40, "leaders": 13, "bytes": 70000,
//    "disks": [{"path": "/data", "state": "ok" or "failed" or "cordoned", "replicas": 40,
//      "bytes": 70000, "total_bytes": 1000000, "free_bytes": 500000}]}],
//  "quorum": as above, or null,
//  "topics": 7, "partitions": 40, "under_replicated": 12, "below_min_isr": 0, "offline": 0,
//  "troubled": [{"topic": "orders", "partition": 0, "health": "under_replicated", "leader": 1,
//    "replicas": [1, 3], "isr": [1]}],                               the worst come first
//  "findings": [{"kind": "files_aside", "severity": "notice" or "degraded" or "failing",
//    "broker": 1, "text": "..."}]}
struct kmanage_cluster {
    struct ktask task;

    struct slice cluster_id;
    int32_t controller;             // -1: none. With a quorum, Apache Kafka names any broker here.
    struct kmanage_broker *brokers; // sorted by id
    int32_t brokers_n;
    struct kcommon_file *defaults; // of retention and cleanup, for each of several brokers
    bool do_defaults_differ;
    struct kmanage_quorum quorum; // only if it has no failure
    struct kmanage_topics topics; // with sizes and health
    int32_t partitions, counts[KMANAGE_HEALTHS];
    struct kmanage_finding *findings; // the worst first
    int32_t findings_n;
    enum kmanage_verdict verdict;
    const char **problems;
    int32_t problems_n;
    const char *summary;

    struct kcall *first, *fenced; // private
    struct kmanage_configs described;
};

void kmanage_cluster_begin(struct kmanage_cluster *op);
// Sets the problems, the verdict and the summary from the other results.
void kmanage_cluster_judge(struct kmanage_cluster *op);
void kmanage_cluster_json(struct json *j, const struct kmanage_cluster *op);
void kmanage_brokers_json(struct json *j, const char *key, const struct kmanage_cluster *op);
struct kmanage_broker *kmanage_broker_find(const struct kmanage_cluster *op, int32_t id); // or NULL

// The two stages that set `defaults`. A broker that does not tell leaves its values unset.
void kmanage_retention_ask(struct kmanage_cluster *op);
void kmanage_retention_take(struct kmanage_cluster *op);
// The setting `name` of a topic or broker, as a value of `key`. KCOMMON_UNSET: c has none.
int64_t kmanage_retention_value(const struct kmanage_config *c, const char *name,
                                enum kcommon_key key);

void kmanage_findings_add(struct kmanage_cluster *op, struct kmanage_finding f);
void kmanage_findings_take(struct kmanage_cluster *op, int32_t broker,
                           const struct describe_log_dirs_response *r);
void kmanage_findings_json(struct json *j, const char *key, const struct kmanage_cluster *op);

// Iterates over the partitions that are not healthy, the worst first. It begins zeroed.
struct kmanage_trouble {
    enum kmanage_health health;
    const struct kmanage_topic *topic;
    const struct kmanage_partition *partition;
};

bool kmanage_trouble_next(const struct kmanage_cluster *op, struct kmanage_trouble *x);

const char *kmanage_verdict_name(enum kmanage_verdict v);
const char *kmanage_broker_state_name(enum kmanage_broker_state s);
const char *kmanage_disk_state_name(const struct kmanage_disk *d);
