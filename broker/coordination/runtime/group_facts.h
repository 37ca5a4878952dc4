// SPDX-License-Identifier: Apache-2.0
//
// What the group coordinator of this broker knows of a group at present, without a request.
#pragma once

#include "broker/coordination/runtime/coordinators.h"

bool kgroup_facts_had_members(const struct kcoordinators *rt, struct slice group_id);
// -1: the group has no offset in this partition, or has another coordinator.
int64_t kgroup_facts_offset(const struct kcoordinators *rt, struct slice group_id,
                            struct slice topic, int32_t partition);
// The internal topics that a streams group lacks, with all their texts in the arena.
struct create_topics_request kgroup_facts_missing_topics(const struct kcoordinators *rt,
                                                         struct slice group_id, struct arena *a);
