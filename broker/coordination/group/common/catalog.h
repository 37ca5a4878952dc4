// SPDX-License-Identifier: Apache-2.0
//
// struct kcatalog: the topics as the group coordinator sees them. It has those that exist, and the
// names that subscriptions hold although no such topic exists. So a subscription is a list of
// pointers that stay valid while its topics are created, deleted and created again.
#pragma once

#include "broker/base/names.h"
#include "broker/wire/kmsg.h"

struct kcatalog_topic {
    struct kname name;  // first
    struct kname by_id; // in kcatalog.ids while the topic exists
    struct kmsg_uuid id;
    int32_t partitions; // 0: it does not exist
    int32_t index;      // for the assignor, while a target is computed
    uint64_t serial;    // grows with each topic that is created; 0: it does not exist
    uint64_t hash;      // of name, id and partitions; the same on every broker
    uint64_t mark;      // for a walk that visits each topic once
    size_t holds;
};

struct kcatalog {
    struct knames names, ids;
    // In the order of creation. A deleted topic leaves an entry without a topic.
    struct kcatalog_entry {
        uint64_t serial;
        struct kcatalog_topic *topic;
    } *entries;
    size_t entries_n, entries_cap;
    uint64_t serial;  // of the newest topic
    uint64_t changes; // grows when a topic changes that is held; never 0
    uint64_t mark;    // of the last walk
};

struct kcatalog_list {
    struct kcatalog_topic **of;
    int32_t n;
};

void kcatalog_init(struct kcatalog *all, uint64_t seed);
void kcatalog_fini(struct kcatalog *all); // nothing may be held
// Adds or changes a topic. One without an id or without partitions counts as deleted.
void kcatalog_put(struct kcatalog *all, struct slice name, struct kmsg_uuid id, int32_t partitions);
// Both return NULL if there is none. The first also finds names that are only held.
struct kcatalog_topic *kcatalog_get(const struct kcatalog *all, struct slice name);
struct kcatalog_topic *kcatalog_get_id(const struct kcatalog *all, const struct kmsg_uuid *id);
// Returns the position in `entries` of the first topic that was created after `serial`.
size_t kcatalog_after(const struct kcatalog *all, uint64_t serial);

struct kcatalog_topic *kcatalog_hold(struct kcatalog *all, struct slice name);
// Returns a list on the heap that holds the topics, sorted by name and without duplicates.
struct kcatalog_list kcatalog_list_new(struct kcatalog *all, const struct slice *names, int32_t n);
void kcatalog_list_free(struct kcatalog *all, struct kcatalog_list *list); // releases its topics
bool kcatalog_list_has(struct kcatalog_list sorted, const struct kcatalog_topic *t);
// Whether the list has exactly these names, which may come in any order and more than once.
bool kcatalog_list_equals(struct kcatalog *all, struct kcatalog_list list,
                          const struct slice *names, int32_t n);
struct slice *kcatalog_list_names(struct kcatalog_list list, struct arena *a); // not copies

static inline bool kcatalog_id_is_null(const struct kmsg_uuid *id)
{
    return memcmp(id, &(struct kmsg_uuid){{0}}, sizeof(*id)) == 0;
}
