// SPDX-License-Identifier: Apache-2.0
//
// struct watcher: the notifications that one connection must get, and their place among its
// replies. It has the watches of the connection and applies the model's changes to them. All
// notifications of a change come once and in order, before any reply or notification that shows
// this or a later change. No others come. docs/internals/protocol/client.md#watches
#pragma once

#include "sim/model.h"

enum watcher_mode { WATCHER_STANDARD = 1, WATCHER_PERSISTENT = 2, WATCHER_RECURSIVE = 4 };

struct watcher_entry {
    struct slice path;
    bool child_list;
    unsigned modes;
};

struct watcher_note {
    int64_t zxid; // -1: caused by setWatches
    int32_t type;
    struct slice path;
    bool any_order; // among the notifications of the same zxid
};

struct watcher {
    struct arena *arena; // the client's
    struct who who;
    int64_t pos; // the changes up to this zxid have been applied
    struct watcher_entry *v;
    size_t n, cap;
    struct watcher_note *due; // these must come next
    size_t due_n, due_cap;
    struct watcher_note *made; // these came with zxid -1
    size_t made_n, made_cap;
};

struct report;

void watcher_reset(struct watcher *w); // for a new connection
void watcher_fini(struct watcher *w);
void watcher_on_event(struct watcher *w, const struct model *m, int64_t zxid, int32_t type,
                      struct slice path, struct report *r);
// For a reply with this zxid: all notifications that are due must have come. Then applies the
// watches of the request. Returns the error that a watch request must get.
int32_t watcher_on_reply(struct watcher *w, const struct model *m, const struct ask *q,
                         int64_t zxid, int32_t err, struct report *r);
