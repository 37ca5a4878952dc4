// SPDX-License-Identifier: Apache-2.0
//
// Saves what the metadata and the coordinators are about to forget of a deleted topic, for an
// undelete. Each broker saves the settings, the assignment, and the offsets of its own groups.
#pragma once

struct kcoordinators;
struct kmetadata_delta;

void kdeleted_topic_on_metadata(struct kcoordinators *rt, const struct kmetadata_delta *d);
