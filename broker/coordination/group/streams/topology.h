// SPDX-License-Identifier: Apache-2.0
//
// struct ktopology: the topology of a streams group, and its plan for the topics that exist: how
// many tasks each subtopology has, and how many partitions each internal topic needs.
#pragma once

#include "broker/coordination/group/common/catalog.h"

// The statuses of a heartbeat's response. Only three of them describe a topology.
enum kstreams_status {
    KSTREAMS_READY = -1, // it is not sent
    KSTREAMS_STALE_TOPOLOGY,
    KSTREAMS_MISSING_SOURCES,
    KSTREAMS_WRONG_PARTITIONS,
    KSTREAMS_MISSING_INTERNAL_TOPICS,
    KSTREAMS_SHUTDOWN,
    KSTREAMS_DELAYED,
    KSTREAMS_MISSING_TAGS,
    KSTREAMS_INVALID // it is sent as the error STREAMS_INVALID_TOPOLOGY
};

struct ktopology_topic {
    struct slice name;
    const struct kcatalog_topic *is;
    const struct ksubtopology *reader;     // NULL: it is no input
    const struct streams_topic_info *info; // NULL: it is not internal
    bool is_source, is_repartition;
    int32_t fixed;   // partitions that the topology demands of a repartition topic, or 0
    int32_t planned; // partitions of an internal topic, or 0
};

struct ktopology_topics {
    struct ktopology_topic **of;
    int32_t n;
};

struct ksubtopology {
    const struct streams_subtopology *is;
    struct ktopology_topics inputs; // the sources, then the repartition sources
    struct ktopology_topics sinks, changelogs;
    int32_t tasks;
    int32_t number, first_task; // for the group
};

struct ktopology {
    struct arena mem;
    struct kcatalog *catalog;
    struct streams_topology value;
    struct kcatalog_list held;
    struct ktopology_topic *topics;     // sorted by name
    struct ksubtopology *subtopologies; // sorted by id
    struct ksubtopology **kafkas_order; // in which the partitions are planned
    int32_t topics_n, subtopologies_n;
    const char *fault; // it can never have a plan, or NULL
    // The plan.
    uint64_t seen; // kcatalog.changes
    int64_t hash;  // of its topics
    enum kstreams_status status;
    char detail[1024];
};

// Copies the value, and makes its plan.
struct ktopology *ktopology_new(struct kcatalog *catalog, const struct streams_topology *value);
void ktopology_free(struct ktopology **t); // may be NULL
size_t ktopology_bytes(const struct ktopology *t);
const char *ktopology_check_size(const struct streams_topology *value); // the limit, or NULL
// The order of the subtopologies does not matter.
bool ktopology_equals(const struct ktopology *t, const struct streams_topology *value);
// These two return NULL if there is none.
const struct ksubtopology *ktopology_find(const struct ktopology *t, struct slice id);
struct ktopology_topic *ktopology_find_topic(const struct ktopology *t, struct slice name);

// ---- plan.c

void ktopology_plan(struct ktopology *t); // makes the plan again if a topic has changed
// Returns the internal topics to create, with all their texts in the arena.
struct create_topics_request ktopology_missing(const struct ktopology *t, struct arena *a);
