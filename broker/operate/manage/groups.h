// SPDX-License-Identifier: Apache-2.0
//
// Lists and describes groups of all types, with their members and their lag. reset.h moves their
// offsets.
//
// The task fails only if no broker answers. A coordinator or leader that does not answer leaves a
// failure in its groups or positions, or in `gap`.
#pragma once

#include "broker/operate/manage/lag.h"
#include "broker/operate/manage/topology.h"

enum kmanage_group_type {
    KMANAGE_GROUP_CLASSIC,  // "classic": also Connect's groups, and those that only have offsets
    KMANAGE_GROUP_CONSUMER, // "consumer"
    KMANAGE_GROUP_SHARE,    // "share"
    KMANAGE_GROUP_STREAMS,  // "streams"
    KMANAGE_GROUP_UNKNOWN,  // null
};

struct kmanage_assigned {
    struct slice topic;
    int32_t *partitions;
    int32_t partitions_n;
};

struct kmanage_member {
    struct slice id, instance_id, client_id, host, rack;
    int32_t epoch;                     // -1: its protocol has none
    struct kmanage_assigned *assigned; // NULL: its protocol does not assign partitions
    int32_t assigned_n;
    int64_t lag; // of its partitions; -1: unknown
    // In a streams group: its tasks. `assigned` has the partitions that the active ones read.
    const struct streams_group_describe_response_member *streams;
};

struct kmanage_group {
    struct slice name;
    enum kmanage_group_type type;
    struct slice state;                // as Kafka spells it: "Stable", "Empty"; null: unknown
    struct slice protocol;             // "consumer", "connect", "share"; empty: it only has offsets
    struct slice assignor;             // empty: none
    int32_t coordinator;               // -1: unknown
    struct kfailure failure;           // GROUP_ID_NOT_FOUND, or why members or offsets are unknown
    struct kmanage_topology *topology; // of a streams group; NULL: none, or it is unknown

    struct kmanage_member *members; // sorted by id
    int32_t members_n;              // -1: unknown
    // The partitions that have an offset or a member, sorted.
    struct kmanage_position *positions;
    int32_t positions_n;
    int64_t lag;                  // the sum of what is known; -1: nothing is known
    bool is_lag_partial;          // the group or a position has a failure, so the lag may be higher
    int64_t lag_ms;               // the maximum of what is known; -1: nothing is known
    struct kfailure time_failure; // why it may be higher
    struct kmanage_topic_lag *topics; // with KMANAGE_GROUP_LAG; sorted
    int32_t topics_n;
};

enum kmanage_group_detail {
    KMANAGE_GROUP_MEMBERS = 1, // always done for `names`
    KMANAGE_GROUP_OFFSETS = 2,
    KMANAGE_GROUP_LAG = 4,    // implies the offsets
    KMANAGE_GROUP_STARTS = 8, // the start offsets of the logs; implies the offsets
    KMANAGE_GROUP_LISTED = KMANAGE_GROUP_MEMBERS | KMANAGE_GROUP_LAG,      // for the JSON of a list
    KMANAGE_GROUP_DESCRIBED = KMANAGE_GROUP_LISTED | KMANAGE_GROUP_STARTS, // for all of it
};

struct kmanage_groups {
    struct ktask task;
    const struct slice *names; // none: all groups that the user may see
    int32_t names_n;
    unsigned details;
    bool has_node; // without names: only the groups that `node` coordinates
    int32_t node;
    struct slice topic; // optional: the lag of a group counts only this topic
    // With KMANAGE_GROUP_LAG: measures the lag as a time, and reads about so many bytes at most.
    size_t time_bytes_max;
    bool shares_loop; // as in lag_time.h

    struct kmanage_group *groups; // sorted by name
    int32_t groups_n;
    struct kfailure gap; // why groups may be missing from the list
    size_t time_bytes;   // what was read for the times

    struct kmanage_groups_work *work; // private
};

void kmanage_groups_begin(struct kmanage_groups *op);
const char *kmanage_group_type_name(enum kmanage_group_type type); // NULL: it is unknown
// NULL: the group has neither an offset nor a member there, as far as is known.
const struct kmanage_topic_lag *kmanage_group_topic(const struct kmanage_group *g,
                                                    struct slice topic);

// {"incomplete": null or a failure,
//  "groups": [{"name": "billing", "type": "classic", "protocol": "consumer", "state": "Stable",
//    "assignor": "range", "coordinator": 1, "member_count": 2, "topics": ["orders"],
//    "lag": 120, "lag_is_partial": false, "error": null,
//    "topic_lags": [{"topic": "orders", "partitions": 2, "lag": 120, "lag_is_partial": false}]}]}
// If times are measured, the whole has "time_bytes", and each group and topic has "lag_ms" and
// "lag_ms_error". With such a failure the time is null or a lower bound.
void kmanage_groups_json(struct json *j, const struct kmanage_groups *op);
// The same, and each group also has
//   "members": [{"member_id": "a-1", "instance_id": null, "client_id": "a", "host": "/10.0.0.7",
//     "rack": null, "epoch": 3, "lag": 120,
//     "assignment": [{"topic": "orders", "partitions": [0, 1]}] or null}],
//   "partitions": [{"topic": "orders", "partition": 0, "offset": 80, "start_offset": 0,
//     "end_offset": 200, "lag": 120, "metadata": "", "member_id": "a-1", "client_id": "a",
//     "host": "/10.0.0.7", "error": null}]
// With times, a partition has "lag_ms", "lag_ms_error" and "unread_offset".
// The partitions of a share group name no member, because several members have each of them.
// A streams group also has "topology" (see topology.h; or null) and "status", a list of sentences.
// Its members have
//   "process_id": "4f1c", "endpoint": "app1:8080" or null, "tags": {"zone": "a"},
//   "tasks": {"active": [{"subtopology": "0", "partitions": [0, 1]}], "standby": [], "warmup": []},
//   "target_tasks": the same
void kmanage_groups_describe_json(struct json *j, const struct kmanage_groups *op);
