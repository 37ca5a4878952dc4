// SPDX-License-Identifier: Apache-2.0
//
// struct knewest: finds where the newest N records of several partitions begin.
//
// Offsets do not count records, because compaction, markers and aborted transactions leave gaps.
// So the search reads a window at the end of each partition. It then reads a window of twice the
// size before it, but only in those partitions that may have more of the newest records.
#pragma once

#include <stdbool.h>

#include "base/arena.h"

struct knewest_partition {
    int64_t start, end; // the caller sets them, and may raise `start`
    int64_t from, to;   // the window that the caller reads next
    int64_t first;      // the result so far

    // Private.
    int64_t seen, chosen, oldest_ms;
};

struct knewest {
    struct arena *mem;
    int64_t wanted;
    struct knewest_partition *v;
    int32_t n;

    // Private.
    struct knewest_record *records; // the chosen ones, and then those of the present windows
    size_t records_n, chosen_n, cap;
    int64_t window;
};

// Sets the windows. False: the search has ended, and `first` is final.
bool knewest_step(struct knewest *s);
// A record of the window of s->v[i]. Those of a partition come in the order of their offsets.
void knewest_put(struct knewest *s, int32_t i, int64_t offset, int64_t timestamp);
