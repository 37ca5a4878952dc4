// SPDX-License-Identifier: Apache-2.0
//
// Saves what the metadata and the coordinators are about to forget of a deleted topic, for an
// undelete. Each broker saves the settings, the assignment, and the offsets of its own groups.
#pragma once

#include "base/slice.h"

struct kcoordinators;
struct kmetadata_delta;

void kdeleted_topic_on_metadata(struct kcoordinators *rt, const struct kmetadata_delta *d);
// Whether this broker has loaded a share group with this id, which gets its offsets in another way.
bool kdeleted_topic_is_for_shares(const struct kcoordinators *rt, struct slice group_id);
