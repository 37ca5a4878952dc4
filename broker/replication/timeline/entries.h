// SPDX-License-Identifier: Apache-2.0
//
// struct kentries: the events that a broker keeps, its own and those of others.
//
// Each category has KLIMIT_TIMELINE_BYTES. Within a full category the kinds share that space
// evenly, and within a kind the principals. So a flood pushes out only its own older events, and
// rare events stay for long.
#pragma once

#include <sys/queue.h>

#include "base/mtime.h"
#include "broker/base/events.h"
#include "broker/wire/timeline.h"

enum { KENTRY_BYTES_MAX = 16 << 10 }; // encoded

struct kentry {
    TAILQ_ENTRY(kentry) link;
    uint64_t arrival;            // its number in this process, from 1
    struct timeline_event event; // points into `bytes`
    size_t n;
    uint8_t bytes[];
};
TAILQ_HEAD(kentry_list, kentry);

struct kentries {
    struct kentry_list arrived; // in the order of `arrival`
    uint64_t arrivals;
    // The shelf of KEVENT_ACCESS has the categories of later releases.
    struct kshelf {
        struct kentry **v; // the oldest first
        size_t n, cap, bytes;
    } shelves[KEVENT_CATEGORIES];
};

// Long fields of the event are cut. `id` has the time and the identity.
struct kentry *kentry_of_event(const struct kevent *e, struct timeline_event id);
struct kentry *kentry_decode(struct slice bytes); // NULL: they are no event. From any thread.

void kentries_init(struct kentries *all);
void kentries_fini(struct kentries *all);
// Takes the entry, and frees it if its event is known. Any entry may be dropped for it.
void kentries_put(struct kentries *all, struct kentry *e, struct wall now);
// The first entry that has arrived later. NULL: there is none.
struct kentry *kentries_after(const struct kentries *all, uint64_t arrival);
// The events of the response point into the entries, until the next kentries_put().
void kentries_list(const struct kentries *all, const struct list_events_request *q,
                   struct arena *mem, struct list_events_response *out);
