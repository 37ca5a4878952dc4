// SPDX-License-Identifier: Apache-2.0
//
// struct kreceiver: requests that are coming in, and their memory.
//
// The first bytes of a request go to a buffer that every connection may have. The memory for the
// rest comes from a pool. While the pool has plenty, a request gets all at once. Otherwise it gets
// a little more than its client has sent, so announcing a large request costs nothing.
//
// When the pool is empty, connections wait, except for one that may finish its request. Meanwhile
// clients that hold memory must keep sending. Clients that have not logged in have their own pool.
#pragma once

#include <sys/queue.h>

#include "broker/base/timers.h"
#include "env.h"

struct kconn;
struct knet;

// Of one connection.
struct kincoming {
    uint8_t head[4]; // the length of the frame that is coming in
    size_t head_n;
    size_t frame_len;
    struct buf frame;
    struct kpool *pool;
    size_t taken;      // from the pool
    bool waits;        // for more
    struct mono since; // when it first took memory, or last ended a wait
    TAILQ_ENTRY(kconn) waits_link;
};

enum { KRECEIVER_SPARE = 16 };

struct kpool {
    size_t early; // bytes of a request that need no pool
    size_t taken, max;
    TAILQ_HEAD(, kconn) waiting; // oldest first
    struct kconn *finisher;      // it may take more than `max`; NULL: none
};

struct kreceiver {
    struct kpool pool, login_pool;
    struct ktimer timer; // runs while one waits
    struct buf
        spare[KRECEIVER_SPARE]; // for the next frames: their pages are in the processor's cache
    size_t spare_n;
};

void kreceiver_init(struct kreceiver *in);
void kreceiver_fini(struct kreceiver *in);
void kreceiver_on_data(struct knet *net, const struct env_event *ev);
// Reads the requests that have waited for memory, as far as there is some.
void kreceiver_serve_waiting(struct knet *net);
// Gives up what has come in of the present frame.
void kreceiver_drop(struct knet *net, struct kconn *c);
// The frame of a request that is answered.
void kreceiver_recycle(struct kreceiver *in, struct buf *frame);
