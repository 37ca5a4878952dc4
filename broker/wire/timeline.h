// SPDX-License-Identifier: Apache-2.0
//
// The order of the timeline, which brokers and their clients share.
#pragma once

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

// For qsort() and bsearch() on struct timeline_mark.
static inline int ktimeline_compare_marks(const void *x, const void *y)
{
    const struct timeline_mark *a = x, *b = y;
    return (a->process > b->process) - (a->process < b->process);
}
