// SPDX-License-Identifier: Apache-2.0
//
// struct kreceiver: the requests that are being received, and their memory.
//
// The first bytes of a request go to a buffer that every connection may have. The memory for the
// rest comes from a pool. While the pool has plenty, a request gets it all at once. Otherwise it
// gets
// a little more than its client has sent, so announcing a large request costs nothing.
//
// When the pool is empty, connections wait, except for one that may finish its request. Meanwhile
// clients that hold memory must keep sending. Clients that have not logged in have their own pool.
#pragma once

#include "broker/base/timers.h"
#include "broker/inbound/net/request.h"
#include "env.h"

// The frame that one connection is receiving.
struct kincoming {
    uint8_t head[4]; // the length of the frame
    size_t head_n;
    size_t frame_len;
    struct buf frame;
    struct kpool *pool;
    size_t taken;      // bytes from the pool
    bool waits;        // for more memory
    struct mono since; // when the frame first took memory, or last ended a wait
    TAILQ_ENTRY(kconn) waits_link;
};

enum { KRECEIVER_SPARE = 64 };

struct kpool {
    size_t early; // so many bytes of each request need no pool
    size_t taken, max;
    TAILQ_HEAD(, kconn) waiting; // oldest first
    struct kconn *finisher;      // the connection that may exceed `max`, or NULL
};

struct kreceiver {
    struct kpool pool, login_pool;
    struct ktimer timer;               // runs while a connection waits
    struct buf spare[KRECEIVER_SPARE]; // Reused frames are still in the CPU cache.
    size_t spare_n, spare_bytes;
    size_t drops; // chooses the one that gives way
};

void kreceiver_init(struct knet *net);
void kreceiver_fini(struct kreceiver *in);
void kreceiver_on_data(struct knet *net, const struct env_event *ev);
// Resumes the connections that wait for memory, as far as the pools allow.
void kreceiver_serve_waiting(struct knet *net);
// Discards the incomplete frame of a connection.
void kreceiver_drop(struct kconn *c);
// Frees the frame of a completed request, or keeps it for reuse.
void kreceiver_recycle(struct kreceiver *in, struct buf *frame);
void kreceiver_trim(struct kreceiver *in); // frees the frames that are kept
