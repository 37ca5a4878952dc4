// SPDX-License-Identifier: Apache-2.0
//
// The settings in force for one group: its own, or else the broker's. The struct has no pointers,
// so a core can keep it. broker/metadata/group_config.h fills it.
#pragma once

#include <stdbool.h>
#include <stdint.h>

enum { KGROUP_TOPIC_NAME_MAX = 249, KGROUP_TAGS_MAX = 255 };

enum kgroup_assignor { KGROUP_UNIFORM, KGROUP_RANGE };

// The order is that of group.consumer.migration.policy in settings.def.
enum kgroup_migration {
    KGROUP_MIGRATION_BOTH,
    KGROUP_MIGRATION_UPGRADE,   // only from the classic protocol
    KGROUP_MIGRATION_DOWNGRADE, // only to it
    KGROUP_MIGRATION_NONE
};

enum kgroup_reset { KGROUP_RESET_LATEST, KGROUP_RESET_EARLIEST, KGROUP_RESET_BY_DURATION };

// What consumer groups, share groups and streams groups each have. All values fit into 32 bits.
struct kgroup_members_config {
    int64_t session_ms, heartbeat_ms;
    int64_t assignment_ms; // the least time between two target assignments
    int64_t members_max;
};

struct kgroup_config {
    struct kgroup_members_config consumer, share, streams;

    // The consumer protocol.
    bool has_consumer_protocol; // group.coordinator.rebalance.protocols allows it
    unsigned assignors;         // a bit for each kgroup_assignor that members may ask for
    enum kgroup_assignor default_assignor;
    enum kgroup_migration migration;

    // Share groups.
    int64_t lock_ms, deliveries_max, locks_max; // the last is for each partition
    enum kgroup_reset reset;                    // where a partition without state begins
    int64_t reset_ms;                           // with KGROUP_RESET_BY_DURATION: so long ago
    bool reads_committed;
    bool may_renew;
    char dead_letter_topic[KGROUP_TOPIC_NAME_MAX + 1]; // "": none
    bool dead_letter_copies; // a dead letter has the key and the value of its record

    // Streams groups.
    bool has_streams_protocol;             // group.coordinator.rebalance.protocols allows it
    int64_t standbys;                      // of each task with a changelog
    int64_t initial_delay_ms;              // before the first assignment of a group that was empty
    int64_t task_offsets_ms, recovery_lag; // members are only told these
    int64_t warmups;                       // it is only checked
    char rack_tags[KGROUP_TAGS_MAX + 1];   // that members should have, separated by commas
};
