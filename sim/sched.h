// SPDX-License-Identifier: Apache-2.0
//
// struct sched: future events, ordered by (time, order of scheduling). Nothing else orders
// the simulated world, so each seed has one history. Events have numbers and no pointers. An
// event that a crash or a cut may make obsolete carries a generation in `gen`, and is ignored
// if that is outdated.
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum sched_kind {
    SCHED_TURN,      // a: host; it processes events
    SCHED_WAKE,      // a: host; it gets a turn without an event
    SCHED_TIMER,     // a: host
    SCHED_JOB_RUN,   // a: host, b: lane
    SCHED_JOB_DONE,  // a: host, b: lane
    SCHED_WORK_RUN,  // a: host, b: place in its pool
    SCHED_WORK_DONE, // the same
    SCHED_ASIDE,     // a: host, b: place among its jobs of env.aside(); the job goes on
    SCHED_BOOT,      // a: host
    SCHED_DIAL,      // a: host, gen: the dial
    SCHED_OPEN,      // a: link; the connection request arrives
    SCHED_MOVE,      // a: link, b: side that sends; bytes arrive
    SCHED_LINGER,    // a: link, b: side; an orderly close has timed out
    SCHED_UNACKED,   // a: link, b: side; checks whether the bytes it sent have arrived
    SCHED_GONE,      // a: link, b: side; this end notices a cut
    SCHED_THAW,      // a: link; a frozen link moves again
    SCHED_CLIENT,    // a: client; its next step
    SCHED_FAULT,     // the next fault
    SCHED_UNFAULT,   // a: kind of fault, b: host; the end of the fault
    SCHED_PHASE      // the next phase of the run
};

struct sched_event {
    int64_t at_ns;
    uint64_t seq;
    uint64_t gen;
    enum sched_kind kind;
    uint32_t a, b;
};

struct sched {
    struct sched_event *heap;
    size_t n, cap;
    uint64_t seq;
};

void sched_add(struct sched *s, struct sched_event ev);
bool sched_next(struct sched *s, struct sched_event *ev); // false: there are no more events
void sched_fini(struct sched *s);
