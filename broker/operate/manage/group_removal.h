// SPDX-License-Identifier: Apache-2.0
//
// Deletes groups, or the offsets of a group in a topic. kmanage_outcomes_json() writes the results.
#pragma once

#include "broker/operate/manage/groups.h"

struct kmanage_delete_groups {
    struct ktask task;
    const struct slice *names;
    int32_t names_n;

    struct kmanage_outcomes outcomes; // sorted by name

    struct kcall **calls; // private
};

void kmanage_delete_groups_begin(struct kmanage_delete_groups *op);

struct kmanage_delete_offsets {
    struct ktask task;
    const struct kmanage_group *group; // with KMANAGE_GROUP_OFFSETS
    struct slice topic;
    const int32_t *partitions; // none: all. A share group deletes only whole topics.
    int32_t partitions_n;

    struct kmanage_outcomes outcomes; // one for each partition, or for the topic of a share group

    struct kcall *call; // private
};

// How many offsets the arguments name. The operation needs at least one.
int32_t kmanage_delete_offsets_count(const struct kmanage_delete_offsets *op);
void kmanage_delete_offsets_begin(struct kmanage_delete_offsets *op);
