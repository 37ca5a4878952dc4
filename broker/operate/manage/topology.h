// SPDX-License-Identifier: Apache-2.0
//
// The topology of a streams group, joined with the partition counts of its topics. Only members are
// told why a group is NotReady, so the reasons are inferred from those counts. Nothing here sends a
// request; the task gives the memory.
#pragma once

#include "broker/operate/manage/manage.h"

enum kmanage_topology_role {
    KMANAGE_TOPOLOGY_SOURCE,
    KMANAGE_TOPOLOGY_REPARTITION_SOURCE,
    KMANAGE_TOPOLOGY_REPARTITION_SINK,
    KMANAGE_TOPOLOGY_CHANGELOG,
};

struct kmanage_topology_topic {
    struct slice name;
    enum kmanage_topology_role role;
    int32_t partitions; // 0: the topic does not exist; -1: unknown
};

struct kmanage_subtopology { // a subtopology
    struct slice id;
    int32_t tasks;                         // -1: unknown
    struct kmanage_topology_topic *topics; // sorted by role
    int32_t topics_n, sources_n;           // the tasks read the first sources_n of them
};

enum { KMANAGE_TOPOLOGY_STATUS_MAX = 5 };

struct kmanage_topology {
    int32_t epoch;
    struct kmanage_subtopology *parts; // sorted by id
    int32_t parts_n;
    const char
        *status[KMANAGE_TOPOLOGY_STATUS_MAX]; // what may keep it from running, one of each kind
    int32_t status_n;
};

// The partition counts are unknown until kmanage_topology_count().
struct kmanage_topology *kmanage_topology_of(
    struct ktask *t, const struct streams_group_describe_response_topology *r);
// `counts` is sorted by name, and its roles are ignored.
void kmanage_topology_count(struct kmanage_topology *x, const struct kmanage_topology_topic *counts,
                            int32_t n);
// Sets the status of a group that is NotReady.
void kmanage_topology_explain(struct ktask *t, struct kmanage_topology *x);

bool kmanage_topology_has_state(const struct kmanage_topology *x);
const char *kmanage_topology_role_name(enum kmanage_topology_role role);

// {"epoch": 0, "subtopologies": [{"id": "0", "tasks": 3,
//   "topics": [{"topic": "orders", "role": "source", "partitions": 3}]}]}
// The other roles are "repartition-source", "repartition-sink" and "changelog".
void kmanage_topology_json(struct json *j, const char *key, const struct kmanage_topology *x);
