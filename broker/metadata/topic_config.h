// SPDX-License-Identifier: Apache-2.0
//
// The configuration of a topic as clients see and change it: text for each key of
// topic_settings.def. A topic has values of its own for some keys; the others are the broker's.
#pragma once

#include "broker/base/update.h"
#include "broker/config/settings.h"

struct kmetadata;

enum {
    KCONFIG_OF_TOPIC = 2,
    KCONFIG_OF_BROKER = 4,
    KCONFIG_OF_LOGGERS = 8,
    KCONFIG_OF_CLIENT_METRICS = 16,
    KCONFIG_OF_GROUP = 32
}; // types of resources, on the wire

enum kconfig_source { // on the wire
    KCONFIG_TOPIC = 1,
    KCONFIG_ONE_BROKER = 2,  // changed at run time
    KCONFIG_ALL_BROKERS = 3, // changed at run time for all brokers
    KCONFIG_BROKER = 4,      // server.properties
    KCONFIG_DEFAULT = 5,
    KCONFIG_LOGGER = 6,
    KCONFIG_CLIENT_METRICS = 7,
    KCONFIG_GROUP = 8
};

// A topic's own values, or those that are stored for brokers.
struct kconfig {
    const struct kcluster_setting *own;
    int32_t own_n;
};

// The value in force, in memory of the arena, and where it comes from.
struct slice kconfig_value(const struct kmetadata *meta, struct kconfig c, const struct ksetting *k,
                           struct arena *a, int8_t *source);
// The same as if the topic had no value of its own.
struct slice kconfig_broker_value(const struct kmetadata *meta, const struct ksetting *k,
                                  struct arena *a, int8_t *source);
// The topic's own value as it was given. Null: none.
struct slice kconfig_own(struct kconfig c, struct slice key);

enum { KCONFIG_SET, KCONFIG_DELETE, KCONFIG_APPEND, KCONFIG_SUBTRACT }; // on the wire

struct kconfig_change {
    struct slice key, value; // value null: back to the default
    int8_t operation;
};

bool kconfig_is_changed(const struct kconfig_change *changes, int32_t n, struct slice key);
// The values after the changes, whose operations have been carried out. They are copied into `a`.
struct kconfig kconfig_after(struct kconfig before, const struct kconfig_change *changes, int32_t n,
                             struct arena *a);
// A list with the words of the change appended or subtracted.
struct slice kconfig_edit_list(const struct kmetadata *meta, struct slice list,
                               const struct kconfig_change *c, struct arena *a);

// Whether a topic can have this value. If any of these checks fails, `why` explains it.
bool kconfig_check(const struct kmetadata *meta, struct slice key, struct slice value,
                   struct buf *why);
// Whether a topic, which may be new, can have these values together. A contradiction that it
// already has does not prevent other changes.
bool kconfig_check_all(const struct kmetadata *meta, struct slice topic, struct kconfig c,
                       struct buf *why);
bool kconfig_check_size(struct kconfig c, struct buf *why); // whether they fit into a znode

// Logs a warning for each value of a topic that has no effect.
void kconfig_warn(const struct kmetadata *meta, struct slice topic, struct kconfig c);
