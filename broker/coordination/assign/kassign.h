// SPDX-License-Identifier: Apache-2.0
//
// The assignors of the group coordinator. Each is a pure function from the subscriptions and the
// last assignment to the next one. The result does not depend on the order of `members`.
//
// Time and memory are linear in the partitions of the subscribed topics plus the sums of `topics_n`
// and `current_n`, so the caller bounds those. A `topics` array that members share counts once. An
// assignor returns false, without a result, if the subscriptions exceed KLIMIT_ASSIGNOR_TOPICS.
#pragma once

#include "base/arena.h"

// A topic is an index in `partitions_of_topic`, which has the number of partitions of each.
struct kassign_partition {
    int32_t topic, partition;
};

// The arrays are sorted and have no duplicates.
struct kassign_member {
    struct slice order; // the instance id, or else the member id
    bool is_static;     // `order` is an instance id
    const int32_t *topics;
    int32_t topics_n;
    // The last target. Partitions that do not exist or are not subscribed are ignored.
    const struct kassign_partition *current;
    int32_t current_n;
    // The result, in the arena.
    struct kassign_partition *target;
    int32_t target_n;
};

// Gives each subscribed partition to one member, so that no other subscriber of its topic has two
// partitions fewer. With equal subscriptions, as few partitions as possible move. With different
// ones the search for that balance is bounded, and the next assignment continues it.
bool kassign_uniform(struct arena *a, const int32_t *partitions_of_topic, int32_t topics_n,
                     struct kassign_member *members, int32_t members_n);

// Divides each topic into consecutive ranges for its subscribers, static members first. So topics
// of equal size and with the same subscribers are divided alike, and a static member that returns
// gets the same partitions. Kafka: RangeAssignor.
bool kassign_range(struct arena *a, const int32_t *partitions_of_topic, int32_t topics_n,
                   struct kassign_member *members, int32_t members_n);

// For share groups. Topics with the same subscribers are divided evenly among those, and members
// keep their partitions where they can. If there are more subscribers than partitions, each gets
// one or two, and all partitions get the same number of members.
bool kassign_simple(struct arena *a, const int32_t *partitions_of_topic, int32_t topics_n,
                    struct kassign_member *members, int32_t members_n);

// ---- streams groups

// Tasks are numbered through the subtopologies, from 0.
struct kassign_subtopology {
    int32_t tasks;
    bool is_stateful; // only such tasks get standbys
};

struct kassign_tasks {
    int32_t *of;
    int32_t n;
};

// A member of a streams group. Those of one process share the state that it has on its disk.
struct kassign_thread {
    struct slice id, process;
    struct kassign_tasks active, standby; // the last target
    struct kassign_tasks stored;          // other tasks whose state it has; may repeat any
    struct kassign_tasks next_active, next_standby; // the result: sorted, in the arena
};

// Gives each task to one thread, and up to `standbys` copies of a stateful one to other processes.
// The numbers of active tasks differ by one at most, and so do those of the stateful ones.
// Processes get their share by their threads. A task that must move prefers a process with its
// state. The time is about n log n for the tasks and their copies. Kafka: StickyTaskAssignor.
void kassign_sticky(struct arena *a, const struct kassign_subtopology *subtopologies,
                    int32_t subtopologies_n, int32_t standbys, struct kassign_thread *threads,
                    int32_t threads_n);
