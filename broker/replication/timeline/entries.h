// SPDX-License-Identifier: Apache-2.0
//
// struct kentries: the events that a broker keeps, its own and those of others.
//
// Each category has `shelf_bytes`. Within a full category the kinds share that space
// evenly, and within a kind the principals. So a flood pushes out only its own older events, and
// rare events stay for long.
#pragma once

#include <sys/queue.h>

#include "base/mtime.h"
#include "broker/base/events.h"
#include "broker/wire/timeline.h"

struct env;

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
    size_t shelf_bytes;        // KLIMIT_TIMELINE_BYTES, unless the owner lowers it
    int64_t process, sequence; // of the last own event
    // The shelf of KEVENT_ACCESS has the categories of later releases.
    struct kshelf {
        struct kentry **v; // the oldest first
        size_t n, cap, bytes;
    } shelves[KEVENT_CATEGORIES];
};

struct kentry *kentry_decode(struct slice bytes); // NULL: they are no event. From any thread.

void kentries_init(struct kentries *all);
void kentries_fini(struct kentries *all);
// Takes the entry, and frees it if its event is known. Any entry may be dropped for it.
void kentries_put(struct kentries *all, struct kentry *e, struct wall now);
// Adds an event of this process. Its long fields are cut.
void kentries_put_own(struct kentries *all, const struct kevent *e, int32_t node,
                      const struct env *env);
void kentries_put_all(struct kentries *all, struct kentry_list *from, struct wall now);
// The same for a list on the heap that another thread may have left there. It frees the list.
void kentries_take(struct kentries *all, struct kentry_list *_Atomic *from, struct wall now);
// The first entry that has arrived later. NULL: there is none.
struct kentry *kentries_after(const struct kentries *all, uint64_t arrival);
// The events of the response point into the entries, until the next kentries_put().
void kentries_list(const struct kentries *all, const struct list_events_request *q, struct wall now,
                   struct arena *mem, struct list_events_response *out);
