// SPDX-License-Identifier: Apache-2.0
//
// Requests that change the cluster, such as CreateTopics. The coordination service is asked for the
// change. The request is answered when the news of the cluster shows the change, or at its timeout.
// A timeout does not stop the change. A request with many items is begun in parts, between which
// other clients are served.
#pragma once

#include "broker/base/purgatory.h"
#include "broker/base/update.h"
#include "broker/wire/api.h"

struct kadmin;

// One topic of such a request.
struct kpending_item {
    struct kpending *of;
    struct slice name;
    int16_t error;
    struct slice text;      // more about the error; null: nothing
    struct kchange *change; // that waits for its result; NULL: none
    int32_t partitions;     // CreateTopics, CreatePartitions: how many must be open
    int64_t settings;       // AlterConfigs: the version that the topic's settings must have
    int64_t created;        // DeleteTopics: tells the topic from a later one of its name
    const struct kpending_item *first; // the first one with this name, if that is another
    bool done;
    bool is_entity;    // `name` is the path of one (entities.h), and no topic's
    bool is_duplicate; // the request has another one with this name
};

struct kpending {
    struct kdelayed delayed;
    struct ktimer timer;
    struct kadmin *admin;
    struct arena *mem;
    void *owner;
    bool deletes; // the items are done when their topics are gone
    struct kpending_item *items;
    int32_t items_n;
    // So many items at the front are begun, have no open ask, and are done.
    int32_t begun_n, answered_n, done_n;
    struct mono deadline;
    // Asks for one item or refuses it. NULL: the handler does so for all, before kpending_serve().
    void (*begin)(struct kpending *a, int32_t index);
    void *context;                      // for `finish`
    void (*finish)(struct kpending *a); // answers
    // For a request with one ask that is not about one topic: `finish` comes with the answer, which
    // is `told` unless the item has an error; or when `is_shown` finds the change in the news.
    bool needs_only_result;
    const struct kcluster_update *result;
    bool (*is_shown)(const struct kpending *a);
};

// All that it allocates is in `mem`.
struct kpending *kpending_new(struct kadmin *admin, struct arena *mem, int32_t items_n);
// Finds the twins, once all items have their names.
void kpending_find_duplicates(struct kpending *a);
// The item has failed; text as in printf.
void kpending_refuse(struct kpending *a, struct kpending_item *i, int16_t error, const char *fmt,
                     ...) __attribute__((format(printf, 4, 5)));
// Sends the ask, which it takes over. The item gets the answer.
void kpending_send(struct kpending_item *i, struct kcluster_change *ask);
struct kentity_change {
    struct slice key, value; // value null: it is removed
};

// Asks the cluster for the change. The item is done when it is in force here.
void kpending_alter_entity(struct kpending_item *i, struct slice path,
                           const struct kentity_change *changes, int32_t n);

// Begins the items if there is a `begin`. False: all are done, and `finish` is not called.
must_check bool kpending_begin(struct kpending *a, int32_t timeout_ms);

// placement.c
// As many replicas as are wanted, but not more than there are brokers.
int32_t kplacement_replicas(const struct kadmin *admin, int64_t wanted);
// n partitions with so many replicas, spread over the brokers and racks, in the ask's memory.
struct kcluster_partition *kplacement_assign(struct kadmin *admin, struct kcluster_change *ask,
                                             int32_t n, int32_t replicas);
// Whether a partition can have these replicas: brokers that live, each once.
bool kplacement_is_valid(const struct kadmin *admin, const int32_t *ids, int32_t n);
