// SPDX-License-Identifier: Apache-2.0
//
// A reader that waits for the bucket, or for a list of segments. It tries again when it is woken.
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <sys/queue.h>

struct kremote_wait {
    void (*wake)(struct kremote_wait *w); // it must only make a note, and not try again at once
    LIST_ENTRY(kremote_wait) link;
    bool is_waiting;
};
LIST_HEAD(kremote_waits, kremote_wait);

static inline void kremote_wait_cancel(struct kremote_wait *w)
{
    if (w->is_waiting) {
        w->is_waiting = false;
        LIST_REMOVE(w, link);
    }
}

static inline void kremote_wait_begin(struct kremote_waits *all, struct kremote_wait *w)
{
    kremote_wait_cancel(w);
    w->is_waiting = true;
    LIST_INSERT_HEAD(all, w, link);
}

static inline void kremote_wake_all(struct kremote_waits *all)
{
    for (struct kremote_wait *w; (w = LIST_FIRST(all));) {
        kremote_wait_cancel(w);
        w->wake(w);
    }
}
