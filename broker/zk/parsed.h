// SPDX-License-Identifier: Apache-2.0
//
// A topic's assignment and the states of its partitions, kept as they were parsed from the znodes.
// A change of one state costs the parsing of that one, and a new controller parses nothing.
#pragma once

#include "broker/base/update.h"

// A zeroed struct is valid and has no topic.
struct kparsed {
    struct kcluster_topic is;              // without name and settings
    struct kcluster_partition *partitions; // those of `is`; NULL: there is no topic
};

// Copies the topic into an empty struct.
void kparsed_init(struct kparsed *p, const struct kcluster_topic *from);
void kparsed_fini(struct kparsed *p); // leaves it empty
// Replaces a partition by a copy of `from`, which may point to lists of the one that it replaces.
void kparsed_put(struct kparsed *p, int32_t i, const struct kcluster_partition *from);
// Copies the partitions with their lists into the arena.
struct kcluster_partition *kparsed_copy(const struct kparsed *p, struct arena *a);
