// SPDX-License-Identifier: Apache-2.0
//
// The order of the timeline, which brokers and their clients share.
#pragma once

#include "base/mtime.h"
#include "broker/wire/kmsg.h"

// The older event comes first. 0: both are the same event.
static inline int ktimeline_compare(const struct timeline_event *a, const struct timeline_event *b)
{
    if (a->time_ms != b->time_ms) {
        return a->time_ms < b->time_ms ? -1 : 1;
    }
    if (a->process != b->process) {
        return a->process < b->process ? -1 : 1;
    }
    return (a->sequence > b->sequence) - (a->sequence < b->sequence);
}

// An event that is so far in the future comes from a wrong clock. It would stay the newest one.
static inline bool ktimeline_is_future(const struct timeline_event *e, struct wall now)
{
    enum { FUTURE_MS = 60 * 60 * 1000 };
    return e->time_ms - FUTURE_MS > now.ms;
}

// Cuts a list to `max` events, and returns its new length. The newest come first, and stay. But
// those of the future get only half of the places, lest they hide all that happens now.
static inline size_t ktimeline_cut(const struct timeline_event **v, size_t n, size_t max,
                                   struct wall now)
{
    if (n <= max) {
        return n;
    }
    size_t future = 0;
    while (future < n && ktimeline_is_future(v[future], now)) {
        future++;
    }
    size_t present = n - future < max - max / 2 ? n - future : max - max / 2;
    size_t kept = future < max - present ? future : max - present;
    memmove((void *)(v + kept), (void *)(v + future), (max - kept) * sizeof(*v));
    return max;
}

// For qsort() and bsearch() on struct timeline_mark.
static inline int ktimeline_compare_marks(const void *x, const void *y)
{
    const struct timeline_mark *a = x, *b = y;
    return (a->process > b->process) - (a->process < b->process);
}
