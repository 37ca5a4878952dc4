// SPDX-License-Identifier: Apache-2.0
//
// Decides what becomes of a stored mirror, given its topics at both sites. Pure.
#pragma once

#include "broker/metadata/links.h"

enum klink_presence { // of the source's topic
    KLINK_NOT_ASKED,
    KLINK_LISTED,
    KLINK_HIDDEN, // it is not listed, and the source does not say why
    KLINK_DELETED
};

struct klink_sighting {
    enum klink_presence presence;
    struct kmsg_uuid source_id;       // LISTED; zero: the source has no ids
    const struct kcluster_topic *own; // or NULL
    bool is_excluded;
    int64_t now_ms;
};

// Returns whether it has changed *m. The state NONE removes the mirror.
bool klink_review(struct kmirror *m, const struct klink_sighting *s);
// Whether the mirror has stopped because somebody has deleted its source, or has excluded it.
bool klink_is_orphan(enum kmirror_state state, struct slice why);
