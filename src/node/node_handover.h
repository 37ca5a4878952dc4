// SPDX-License-Identifier: Apache-2.0
//
// Prepares a server for maintenance.
//
// A leader can hand the leadership over. It first stops reading from its clients, until what it
// has proposed is committed. Then it leaves its role and stays out of the election for a moment,
// so that the others elect one of them. It comes back as a follower. What it had not committed by
// then is decided by the next leader, as after a failure.
//
// A server that is drained closes the connections of its clients, a few at a time, so that the
// others get them one after the other. It stays a member until it is stopped or resumes.
#pragma once

#include <stdbool.h>
#include <stddef.h>

#include "base/mtime.h"

struct node;

struct handover {
    bool begun; // the role has to end
    struct mono by;
    struct mono patient_until; // DRAIN: connections with requests in process stay open so long
    bool drained;              // nobody is left
};

// Carries out resign, drain or resume. Returns NULL, or the reason why this server cannot do it.
const char *node_maintain(struct node *n, const char *command);
void node_drain_on_tick(struct node *n);

// Begins it. Returns NULL, or the reason why this server cannot hand over.
const char *node_hand_over(struct node *n);
void node_continue_handover(struct node *n); // once per turn

size_t node_live_followers(const struct node *n); // of a leader: the synchronised voters
