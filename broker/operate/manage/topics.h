// SPDX-License-Identifier: Apache-2.0
//
// Lists and describes topics. topic_changes.h changes them.
#pragma once

#include "broker/operate/manage/configs.h"
#include "broker/operate/manage/tier.h"

struct kmanage_partition {
    int32_t index;
    int32_t leader, leader_epoch; // -1: none
    const int32_t *replicas, *isr, *offline, *eligible;
    const int32_t *adding; // those of the replicas that a reassignment is filling
    int32_t replicas_n, isr_n, offline_n, eligible_n, adding_n;
    // -1: it was not requested, or is unknown.
    int64_t start_offset, end_offset;
    int64_t bytes;            // of the largest replica
    int64_t all_bytes;        // of all replicas
    struct kmanage_tier tier; // it comes with the sizes
};

// The later, the worse. A replica that a reassignment is still filling does not count as missing.
enum kmanage_health {
    KMANAGE_HEALTHY,          // "ok"
    KMANAGE_UNDER_REPLICATED, // "under_replicated"
    KMANAGE_BELOW_MIN_ISR,    // "below_min_isr": it refuses records with acks=all
    KMANAGE_OFFLINE,          // "offline": it has no leader
    KMANAGE_HEALTHS
};

struct kmanage_topic {
    struct slice name;
    struct kmsg_uuid id;
    struct kfailure failure; // then it has no partitions
    bool is_internal;
    struct kmanage_partition *partitions; // sorted by index
    enum kmanage_health *health;          // of each partition
    int32_t partitions_n;
    int32_t replication_factor; // the fewest replicas of a partition
    int32_t min_isr;            // -1: unknown. Without names, only topics in trouble have it.
    int32_t counts[KMANAGE_HEALTHS];
    int64_t records;          // -1: that of a partition is unknown
    int64_t bytes, all_bytes; // sums of the partitions; -1: none is known
    struct kmanage_tier tier;
    struct slice link;                   // that writes it as a mirror; null: none is known
    const char *mirror_state;            // with a link
    const struct kmanage_config *config; // NULL: it was not requested
};

// What costs further requests. If the user may not see it, or a broker is silent, it is unknown.
enum kmanage_topic_detail {
    KMANAGE_WITH_SIZES = 1,
    KMANAGE_WITH_OFFSETS = 2,
    KMANAGE_WITH_HEALTH = 4,    // min.insync.replicas and reassignments
    KMANAGE_WITH_SETTINGS = 8,  // all settings, not only the topic's own
    KMANAGE_WITH_ELIGIBLE = 16, // only together with names
    KMANAGE_WITH_FINDINGS = 32, // in `log_dirs`, so only with the sizes
    KMANAGE_WITH_MIRRORS = 64,
};

struct kmanage_topics {
    struct ktask task;
    const struct slice *names; // none: all topics that the user may see
    int32_t names_n;
    unsigned details;

    const struct metadata_response *metadata; // has the brokers
    struct kmanage_topic *topics;             // sorted by name
    int32_t topics_n;
    struct kcalls *log_dirs; // KMANAGE_WITH_SIZES: the DescribeLogDirs of each broker

    struct kmanage_topics_work *work; // private
};

void kmanage_topics_begin(struct kmanage_topics *op);
struct kmanage_topic *kmanage_topic_find(const struct kmanage_topics *op, struct slice name);
struct kmanage_partition *kmanage_partition_find(const struct kmanage_topic *t, int32_t index);
enum kmanage_health kmanage_topic_health(const struct kmanage_topic *t); // of its worst partition
const char *kmanage_health_name(enum kmanage_health h);

// Sets the health of the partitions, and the sums and counts of the topic.
void kmanage_topic_judge(struct kmanage_topic *t);

// {"topics": [{"name": "orders", "id": "base64" or null, "internal": false, "error": null,
//   "partition_count": 6, "replication_factor": 3, "min_isr": 2, "health": "ok",
//   "under_replicated": 0, "below_min_isr": 0, "offline": 0,
//   "records": 1200, "bytes": 70000, "all_bytes": 210000}]}
// Each partition counts only for its worst state. "records" is the sum of end minus start offsets.
// "bytes" are those on the disks. What has more in a store also has the "tier" of tier.h.
// A mirror also has "mirror": {"link": "east", "state": "copying"}.
void kmanage_topics_json(struct json *j, const struct kmanage_topics *op);
// The same, and each topic also has
//   "partitions": [{"partition": 0, "leader": 1, "leader_epoch": 4, "replicas": [1, 2], "isr": [1],
//     "offline_replicas": [2], "eligible": [], "adding": [], "health": "under_replicated",
//     "start_offset": 0, "end_offset": 200, "bytes": 11000}],
//   "settings": [SETTING of configs.h]
void kmanage_topics_describe_json(struct json *j, const struct kmanage_topics *op);
