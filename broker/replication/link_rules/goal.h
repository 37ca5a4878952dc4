// SPDX-License-Identifier: Apache-2.0
//
// struct klink_goal: what a command wants of a mirror. The command stores its goals in the link
// with one write. Any broker can then derive the next step from a goal and the mirror's state, so
// an interruption changes nothing. A goal is reached when the mirror's own state carries it on.
// Pure.
#pragma once

#include "broker/metadata/links.h"

#define KLINK_GOAL_ALL "*" // instead of a topic: for the mirrors without a goal of their own

enum klink_aim {
    KLINK_AIM_NONE,   // also that of a later release
    KLINK_AIM_END,    // the topic admits producers
    KLINK_AIM_FOLLOW, // it is cut back, and copies the source
    KLINK_AIM_RETRY,  // a mirror that has stopped copies again
    KLINK_AIM_FORGET, // the link keeps nothing of a mirror that has ended
    KLINK_AIM_DELETE, // the same, and then the link goes
    KLINK_AIMS
};

struct klink_goal {
    enum klink_aim aim;
    int64_t seen_ms; // FOLLOW, RETRY: it is not for a mirror that has changed later
    // FOLLOW: as in struct kmirror.
    struct kmsg_uuid id, source_id;
    bool is_own;
    struct slice ends, limits;
};

struct slice klink_goal_fmt(const struct klink_goal *g, struct arena *mem);
struct klink_goal klink_goal_read(struct slice text); // it points into the text

enum klink_step {
    KLINK_STEP_NONE,   // the goal is reached, or does not apply
    KLINK_STEP_WAIT,   // for the mirror's leaders
    KLINK_STEP_PUT,    // store the mirror, and ask again
    KLINK_STEP_REFUSE, // the goal is given up
};

// *m is what is stored under the topic's name, and becomes what has to be. `topic` is NULL if there
// is none, or if it is being deleted.
enum klink_step klink_next_step(const struct klink_goal *g, struct slice link,
                                const struct kcluster_topic *topic, struct kmirror *m);
