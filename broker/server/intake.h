// SPDX-License-Identifier: Apache-2.0
//
// struct kintake: requests that are coming in, and their memory.
//
// The first bytes of a request go to a buffer that every connection may have. When a large request
// has filled it, the memory for all of it is taken from a budget before the rest is read. If there
// is not enough, the connection is not read until there is. So many clients that announce large
// requests cannot use up the memory, and those that send next to nothing hold none of the budget.
// While others wait, a request that holds a part of it must come in within seconds. Smaller
// requests may overtake a larger one that waits.
#pragma once

#include <sys/queue.h>

#include "broker/base/timers.h"
#include "env.h"

struct kbroker;
struct kconn;

// Of one connection.
struct kincoming {
    uint8_t head[4]; // the length of the frame that is coming in
    size_t head_n;
    size_t frame_len;
    struct buf frame;
    size_t reserved;   // of the budget
    bool waits;        // for the budget
    struct mono since; // it waits, or has reserved
    TAILQ_ENTRY(kconn) waits_link;
};

enum { KINTAKE_SPARE = 16 };

struct kintake {
    size_t reserved;
    TAILQ_HEAD(, kconn) waiting; // oldest first
    struct ktimer timer;         // runs while one waits
    struct buf
        spare[KINTAKE_SPARE]; // for the next frames: their pages are in the processor's cache
    size_t spare_n;
};

void kintake_init(struct kintake *in);
void kintake_fini(struct kintake *in);
void kintake_on_data(struct kbroker *b, const struct env_event *ev);
void kintake_on_timer(struct kbroker *b);
// Reads the requests that have waited for memory, as far as there is some.
void kintake_serve_waiting(struct kbroker *b);
// Gives up what has come in of the present frame.
void kintake_drop(struct kbroker *b, struct kconn *c);
// The frame of a request that is answered.
void kintake_recycle(struct kintake *in, struct buf *frame);
