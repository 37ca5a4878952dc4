// SPDX-License-Identifier: Apache-2.0
//
// struct kquorum_admin: serves topics, settings, ACLs, quotas, users, reassignments, elections and
// features on the controller listener, with the handlers of a broker. No broker has to run.
//
// Those handlers need the metadata in a broker's form, which is a second copy. So its source is
// opened for the first request, and closed when none has come for a while.
//
//   CLOSED -> OPEN -> LEAVING -> FREEING -> CLOSED
#pragma once

#include "broker/cluster/quorum/quorum.h"
#include "broker/inbound/api/handlers.h"

struct kquorum_admin {
    struct kquorum_source source;
    struct kroute *routes; // of the listener
    size_t routes_n;
    enum { KQADMIN_CLOSED, KQADMIN_OPEN, KQADMIN_LEAVING, KQADMIN_FREEING } state;
    LIST_HEAD(, kheld_request) held; // until the metadata are loaded
    struct ktimer idle;
    struct env_job job; // frees the source

    // Unless it is closed.
    struct kmetadata meta;
    struct kadmin admin;
    struct khandlers handlers;
};

// Sets `routes` to the quorum's own ones and those that this part serves.
void kquorum_admin_init(struct kquorum *q, const struct kroute *own, size_t own_n);
void kquorum_admin_run(struct kquorum *q);                         // at the end of a turn
bool kquorum_admin_on_job(struct kquorum *q, struct env_job *job); // false: it is of another part
