// SPDX-License-Identifier: Apache-2.0
//
// check_guest: which guest believes that it holds what. At any time, the guests that are awake must
// not claim more of a thing than exists: one has a lock or leads, many read or one writes, a
// semaphore has a fixed number of leases. A guest that wakes up must learn what it has lost before
// it does anything else. The fencing token of a grant is higher than those of the earlier grants
// that it excludes. When the faults are over, no guest waits forever.
//
// So a holder is told of its loss before another guest is told that it has won, under any cut.
// The only exception is a session that has expired early where check_session.h allows it.
#pragma once

#include <stdbool.h>
#include <stdint.h>

enum { THING_GUESTS_MAX = 16 }; // the highest number of clients

// guest_partition.c has the partitions.
enum {
    THING_LOCK,
    THING_LOCK_2,
    THING_LEADER,
    THING_RWLOCK,
    THING_SEMAPHORE,
    THING_PARTITION,
    THINGS = THING_PARTITION + 10
};

struct thing {
    uint32_t parts;      // how many guests may have a part of it; 0: only one may have it
    unsigned believers;  // a set of clients, as bits
    unsigned sharers;    // those of them that have a part and not all of it
    uint32_t newest;     // the last one that got it
    int64_t token;       // the highest one so far
    int64_t whole_token; // the highest one of a guest that got all of it
    int64_t tokens[THING_GUESTS_MAX];
    int64_t since_ns; // when it was last gained or lost
    uint64_t grants;
};

struct world;

void check_guest_gain(struct world *w, uint32_t guest, uint32_t thing, int64_t token);
void check_guest_gain_part(struct world *w, uint32_t guest, uint32_t thing, int64_t token);
void check_guest_lose(struct world *w, uint32_t guest, uint32_t thing);
void check_guest_woke(struct world *w, uint32_t guest);
