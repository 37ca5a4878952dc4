// SPDX-License-Identifier: Apache-2.0
//
// struct window: keeps the backlog of a slow link in this process, where urgent packets overtake
// it. In the buffers of sockets, proxies and routers they could not (docs/decisions/0024).
//
// The sender puts marks into its stream, and the peer returns each one. The bytes in flight are
// limited to WINDOW_MIN plus those that have arrived in the last half second. So the window doubles
// with each round trip until the link is full, and a fast link is not slowed.
#pragma once

#include <sys/queue.h>

#include "base/buf.h"
#include "base/mtime.h"

enum { WINDOW_MIN = 256 * 1024, WINDOW_CHUNK = WINDOW_MIN / 2, WINDOW_PERIOD_MS = 250 };

struct window_chunk {
    STAILQ_ENTRY(window_chunk) link;
    struct buf packets;
};

struct window {
    STAILQ_HEAD(, window_chunk) chunks; // they precede the caller's `out`
    size_t queued;                      // their memory
    int64_t sent, marked, arrived;      // positions in the stream
    int64_t recent[2];                  // bytes that arrived in this period and in the one before
    int64_t period;
};

void window_init(struct window *w);
void window_fini(struct window *w);
// Between two packets, if `out` has at least WINDOW_CHUNK bytes. It may take them.
void window_cut(struct window *w, struct buf *out);
// Returns the next bytes that may leave, or NULL. The caller empties that buffer and calls again.
// all: the window does not count.
struct buf *window_next(struct window *w, struct buf *out, bool all, struct mono now);
void window_on_mark(struct window *w, int64_t position, struct mono now);
