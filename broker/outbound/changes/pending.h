// SPDX-License-Identifier: Apache-2.0
//
// struct kpending: the operation behind a request that changes the cluster, such as CreateTopics.
// Each item sends a change to the coordination service. The operation finishes when the metadata
// show all changes, or at its timeout, which does not stop them. A request with many items is begun
// in parts, between which other clients are served.
#pragma once

#include "broker/outbound/changes/admin.h"

// One topic or entity of the request.
struct kpending_item {
    struct kpending *of;
    struct slice name;
    int16_t error;
    struct slice text;              // the error message; null: none
    struct kpending_change *change; // that waits for its result; NULL: none
    int32_t partitions;             // CreateTopics, CreatePartitions: how many must be open
    int64_t settings;               // AlterConfigs: the version that the topic's settings must have
    int64_t created;                // distinguishes it from a later topic of its name
    const struct kpending_item *first; // the first item with this name, if it is another
    bool done;
    bool is_outdated;  // its change has failed, because the topic's version is not `settings`
    bool is_entity;    // `name` is the path of an entity (entities.h)
    bool is_duplicate; // the request has another item with this name
};

struct kpending {
    struct kdelayed delayed;
    struct ktimer timer;
    struct kadmin *admin;
    struct arena *mem;
    void *owner;
    bool deletes; // an item is done when its topic no longer exists
    struct kpending_item *items;
    int32_t items_n;
    // So many items at the front are begun, have their results, and are done.
    int32_t begun_n, results_n, done_n;
    int32_t outdated_n;
    size_t backlog_bytes; // its share of kadmin.backlog_bytes
    // Its client chooses the timeout, so it could queue changes without end. While others fill the
    // backlog, `begin` is not called before the timeout, and changes are refused. Other requests
    // pass, so that a flood holds up neither an ISR nor the ACL that ends it.
    bool is_limited;
    struct mono deadline;
    // A broker that has just registered may not be in this broker's metadata yet. So if they have
    // fewer members than the request needs, `begin` is called a little later.
    int32_t brokers_needed;
    struct mono brokers_deadline;
    // Sends or refuses one item. NULL: the handler does so for all items before kpending_begin().
    void (*begin)(struct kpending *a, int32_t index);
    // Sends or refuses an outdated item again, when the metadata have the topic's later settings.
    void (*repeat)(struct kpending *a, int32_t index);
    void *context;                      // for `finish`
    void (*finish)(struct kpending *a); // sends the response
    // For a request with one change that is not about one topic. `finish` is called either with the
    // `result` (NULL after a timeout), or when `is_shown` finds the change in the metadata.
    bool needs_only_result;
    const struct kcluster_update *result;
    bool (*is_shown)(const struct kpending *a);
};

// All that it allocates is in `mem`.
struct kpending *kpending_new(struct kadmin *admin, struct arena *mem, int32_t items_n);
// Sets `is_duplicate` and `first`, once all items have their names.
void kpending_find_duplicates(struct kpending *a);
// Fails the item with a message as in printf().
void kpending_refuse(struct kpending *a, struct kpending_item *i, int16_t error, const char *fmt,
                     ...) __attribute__((format(printf, 4, 5)));
// Takes ownership of the change and sends it. The item gets the result.
void kpending_send(struct kpending_item *i, struct kcluster_change *change);

// Refuses all items if too many of them would add an entity. Their names must be the paths.
void kpending_limit_entities(struct kpending *a);
// Sends changes of an entity's settings; a null value removes its key. The item is done when the
// changes are in force on this broker.
void kpending_alter_entity(struct kpending_item *i, struct slice path,
                           const struct kcluster_setting *changes, int32_t n);

// Begins the items if there is a `begin`. False: all are done, and `finish` is not called.
must_check bool kpending_begin(struct kpending *a, int32_t timeout_ms);
