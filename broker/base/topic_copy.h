// SPDX-License-Identifier: Apache-2.0
//
// struct ktopic_copy: a topic in memory of its own, in which single partitions can be replaced.
#pragma once

#include "broker/base/update.h"

// A zeroed struct is valid and has no topic.
struct ktopic_copy {
    struct kcluster_topic topic;
    struct kcluster_partition *partitions; // as in `topic`; NULL: the struct is empty
};

// Copies the topic into an empty struct.
void ktopic_copy_init(struct ktopic_copy *p, const struct kcluster_topic *from);
void ktopic_copy_fini(struct ktopic_copy *p); // leaves it empty
// Replaces a partition by a copy of `from`, which may point to the lists of the old partition.
void ktopic_copy_put(struct ktopic_copy *p, int32_t i, const struct kcluster_partition *from);
// These two copy partitions with their lists into the arena.
struct kcluster_partition ktopic_copy_get(const struct ktopic_copy *p, int32_t i, struct arena *a);
struct kcluster_partition *ktopic_copy_all(const struct ktopic_copy *p, struct arena *a);
