// SPDX-License-Identifier: Apache-2.0
//
// Chooses the settings that a link gives a mirror. Pure.
//
// The values of --set come first. An archive keeps all records. Otherwise the source's values
// follow, but not into a topic that was this cluster's own, and those that delete records do not
// follow into a mirror with a retention of its own.
#pragma once

#include "broker/metadata/topic_config.h"

struct klink_rules {
    struct kconfig fixed; // by --set
    bool is_archive, is_own;
};

struct klink_choice {
    struct klink_rules rules;
    const struct kconfig *theirs; // what the source has shown. NULL: it was not asked
    int64_t cleanup;              // in force here, as KCLEANUP_*
    bool is_new;                  // the topic is about to be created
};

#define KLINK_MIN_IN_SYNC "min.insync.replicas" // it counts only for a new mirror

// The keys to ask a source for, in the arena.
struct slice *klink_source_keys(struct arena *mem, int32_t *n);
// Whether the link would undo a change of this key in an existing mirror.
bool klink_governs(const struct klink_rules *rules, struct slice key);
// A value of the source that has no meaning here is returned as it is.
struct kconfig klink_choose_settings(const struct klink_choice *c, struct arena *mem);
// The value for kmirror.tombstones_ms. It is 0 if the mirror's own settings tell it.
int64_t klink_choose_tombstones_ms(const struct klink_rules *rules, const struct kconfig *theirs,
                                   struct arena *mem);

struct klink_copies {
    int32_t replicas, min_in_sync;
};

// The source's numbers as far as they fit the brokers, but not less than this cluster's defaults.
struct klink_copies klink_choose_copies(struct klink_copies theirs, struct klink_copies defaults,
                                        int32_t brokers);
