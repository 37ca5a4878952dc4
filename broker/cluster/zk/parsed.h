// SPDX-License-Identifier: Apache-2.0
//
// The parsed assignment of a topic and the states of its partitions. With this copy, a change of
// one state needs only that state to be parsed, and a new controller parses nothing.
#pragma once

#include "broker/base/update.h"

// A zeroed struct is valid and has no topic.
struct kparsed {
    struct kcluster_topic topic;           // without name and settings
    struct kcluster_partition *partitions; // as in `topic`; NULL: the struct is empty
};

// Copies the topic into an empty struct.
void kparsed_init(struct kparsed *p, const struct kcluster_topic *from);
void kparsed_fini(struct kparsed *p); // leaves it empty
// Replaces a partition by a copy of `from`, which may point to the lists of the old partition.
void kparsed_put(struct kparsed *p, int32_t i, const struct kcluster_partition *from);
// Copies the partitions with their lists into the arena.
struct kcluster_partition *kparsed_copy(const struct kparsed *p, struct arena *a);
