// SPDX-License-Identifier: Apache-2.0
//
// Creates, extends, deletes and trims topics, and elects the leaders of their partitions.
#pragma once

#include "broker/operate/manage/topics.h"

// The replicas of one partition. The first is the preferred leader.
struct kmanage_placement {
    int32_t *brokers;
    int32_t brokers_n;
};

// One struct serves all changes of whole topics. kmanage_outcomes_json() writes the result.
struct kmanage_topic_change {
    struct ktask task;
    const struct slice *names;
    int32_t names_n;
    int32_t partitions;         // create, extend: how many it has afterwards; 0: the default
    int16_t replication_factor; // create; 0: the default
    const struct kmanage_placement *placements; // create, extend: of each new partition, or none
    int32_t placements_n;
    const struct kmanage_edit *settings; // create
    int32_t settings_n;
    bool is_dry_run; // create, extend

    struct kmanage_outcomes outcomes; // sorted by name

    struct kcall *call; // private
    struct kcalls *seen;
    struct mono changed_at;
};

// These end when all brokers that answer know of the change, or after two more seconds.
void kmanage_create_topics_begin(struct kmanage_topic_change *op);
void kmanage_extend_topics_begin(struct kmanage_topic_change *op);
void kmanage_delete_topics_begin(struct kmanage_topic_change *op);

struct kmanage_cut {
    int32_t partition;
    int64_t start_offset; // before the change
    int64_t offset;       // the new start
    int64_t end_offset;
    struct kfailure failure;
};

// Finds where a trim would cut each partition. It never cuts beyond the end.
// {"topic": "orders", "partitions": [{"partition": 0, "former_start_offset": 0,
//   "start_offset": 100, "error": null}]}
struct kmanage_trim {
    struct ktask task;
    struct slice topic;
    const int32_t *partitions; // none: all
    int32_t partitions_n;
    int64_t offset;  // records before it are deleted; -1: all records, unless there is a time
    int64_t time_ms; // the same for the first record at or after this time; -1: none

    struct kmanage_cut *cuts;
    int32_t cuts_n;
    struct kmanage_topics topics; // the one of which the plan is made

    struct kcall *call; // private
};

void kmanage_trim_plan_begin(struct kmanage_trim *op);
// Carries out a plan, whose task must still exist. `t` is another task. It updates plan->cuts.
void kmanage_trim_begin(struct ktask *t, struct kmanage_trim *plan);
void kmanage_trim_json(struct json *j, const struct kmanage_trim *op);

// Partitions that need no election have no outcome.
struct kmanage_election {
    struct ktask task;
    const struct slice *names; // none: all topics
    int32_t names_n;
    const int32_t *partitions; // none: all
    int32_t partitions_n;
    bool is_unclean; // otherwise the preferred leaders are elected

    struct kmanage_outcomes outcomes;

    struct kmanage_topics topics; // private
    struct kcall *call;
};

void kmanage_election_begin(struct kmanage_election *op);
