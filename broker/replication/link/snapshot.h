// SPDX-License-Identifier: Apache-2.0
//
// struct klink_snapshot: the offsets of the groups of one site in some topics.
//
// Each broker lists the groups that it coordinates, so no group needs a lookup. Their offsets come
// in a few large requests, or pipelined from a source before Kafka 3.0. Only the groups that have
// moved since, or were not listed, are asked for one by one.
#pragma once

#include "broker/outbound/client/task.h"
#include "broker/wire/copied_offsets.h"

struct klink_extent {
    struct slice own; // first
    struct slice at_source;
    int32_t n;                   // partitions
    int64_t *ends, *source_ends; // -1: not known
};

struct klink_offset {
    struct slice topic; // its name here
    int32_t partition;
    enum korigin origin;
    int64_t offset;
    struct slice metadata;
};

struct klink_group {
    struct slice name; // first
    int32_t node;      // that has listed it, or -1
    bool is_share, is_read;
    struct kfailure failure;
    struct klink_offset *v; // sorted
    size_t n;
};

struct klink_snapshot {
    struct arena *mem;
    bool is_of_source;
    struct klink_extent *topics; // sorted by both names
    size_t topics_n;
    struct klink_group *groups; // sorted
    size_t groups_n, offsets_n;
    const char *gap; // why some groups may not be listed, or NULL
    struct mono taken;
};

// These begin calls or children of `t`, which must be a task with the site's client.
struct kcalls *klink_list_groups(struct ktask *t);
void klink_snapshot_read(struct klink_snapshot *s, struct ktask *t); // all groups that are not read

// Sets the groups to those of the lists, and to the names in `more`, which ends with a null slice.
void klink_snapshot_take_lists(struct klink_snapshot *s, const struct kcalls *lists,
                               const struct slice *more);
struct klink_extent *klink_snapshot_topic(const struct klink_snapshot *s, struct slice own);
struct klink_group *klink_snapshot_group(const struct klink_snapshot *s, struct slice name);
// `g` may be NULL. The result has the offset -1 if the group has none there.
struct klink_offset klink_group_offset(const struct klink_group *g, const struct klink_offset *in);

// The work for one group, with a task of its own.
struct klink_visit {
    struct ktask task; // first
    struct klink_group *group;
    void *owner;
    struct kcall *call;
    void *state;
};

// Runs `begin` for each group, a few at a time.
void klink_snapshot_visit(struct klink_snapshot *s, struct ktask *t,
                          void (*begin)(struct klink_visit *v), void *owner);
