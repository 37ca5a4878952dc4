// SPDX-License-Identifier: Apache-2.0
//
// struct klink_selection: the topics and groups that a user has asked a link for. Pure.
#pragma once

#include "base/regex.h"
#include "broker/metadata/links.h"

// It is all in one arena, so it outlasts a change of the metadata.
struct klink_selection {
    struct klink_conf names; // only the two prefixes
    struct regex topics, excluded_topics, groups, excluded_groups;
    struct regex underscored; // those alternatives of `topics` that begin with two underscores
    // The alternatives that are plain names, and not excluded. A source lists only what its user
    // may Describe, so these are asked for directly. Both lists end with a null slice.
    struct slice *named_topics; // with their names at the source
    struct slice *named_groups;
};

// False: the text is no pattern. Nothing matches a pattern that could not be read.
bool klink_read_pattern(struct slice text, struct arena *mem, struct regex *to);
void klink_select(const struct klink_conf *conf, struct arena *mem, struct klink_selection *to);
// The patterns match the name without the source's prefix. Returns the name of the mirror, which
// may be in the arena, or null if the topic is not wanted.
struct slice klink_wanted_topic(const struct klink_selection *s,
                                const struct metadata_response_topic *at_source, struct arena *mem);
bool klink_excludes_mirror(const struct klink_selection *s, struct slice own);
bool klink_wants_group(const struct klink_selection *s, struct slice group);
