// SPDX-License-Identifier: Apache-2.0
//
// The topology of a streams group, joined with the partition counts of its topics. Only members are
// told why a group is NotReady, so the reasons are inferred from those counts. Nothing here sends a
// request; the task gives the memory.
#pragma once

#include "broker/operate/manage/manage.h"

enum ktopology_role {
    KTOPOLOGY_SOURCE,
    KTOPOLOGY_REPARTITION_SOURCE,
    KTOPOLOGY_REPARTITION_SINK,
    KTOPOLOGY_CHANGELOG,
};

struct ktopology_topic {
    struct slice name;
    enum ktopology_role role;
    int32_t partitions; // 0: the topic does not exist; -1: unknown
};

struct ktopology_part { // a subtopology
    struct slice id;
    int32_t tasks;                  // -1: unknown
    struct ktopology_topic *topics; // sorted by role
    int32_t topics_n, sources_n;    // the tasks read the first sources_n of them
};

enum { KTOPOLOGY_STATUS_MAX = 5 };

struct ktopology {
    int32_t epoch;
    struct ktopology_part *parts; // sorted by id
    int32_t parts_n;
    const char *status[KTOPOLOGY_STATUS_MAX]; // what may keep it from running, one of each kind
    int32_t status_n;
};

// The partition counts are unknown until ktopology_count().
struct ktopology *ktopology_of(struct ktask *t,
                               const struct streams_group_describe_response_topology *r);
// `counts` is sorted by name, and its roles are ignored.
void ktopology_count(struct ktopology *x, const struct ktopology_topic *counts, int32_t n);
// Sets the status of a group that is NotReady.
void ktopology_explain(struct ktask *t, struct ktopology *x);

bool ktopology_has_state(const struct ktopology *x);
const char *ktopology_role_name(enum ktopology_role role);

// {"epoch": 0, "subtopologies": [{"id": "0", "tasks": 3,
//   "topics": [{"topic": "orders", "role": "source", "partitions": 3}]}]}
// The other roles are "repartition-source", "repartition-sink" and "changelog".
void ktopology_json(struct json *j, const char *key, const struct ktopology *x);
