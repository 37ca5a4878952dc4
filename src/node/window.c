// SPDX-License-Identifier: Apache-2.0
#include "node/window.h"

#include "base/mem.h"
#include "wire/qpacket.h"

enum { MARK_BYTES = 32 };

void window_init(struct window *w)
{
    *w = (struct window){0};
    STAILQ_INIT(&w->chunks);
}

static void pop(struct window *w)
{
    struct window_chunk *c = STAILQ_FIRST(&w->chunks);
    STAILQ_REMOVE_HEAD(&w->chunks, link);
    buf_fini(&c->packets);
    mem_free(c);
}

void window_fini(struct window *w)
{
    while (!STAILQ_EMPTY(&w->chunks)) {
        pop(w);
    }
}

static void age(struct window *w, struct mono now)
{
    int64_t period = now.ns / (WINDOW_PERIOD_MS * INT64_C(1000000));
    if (period != w->period) {
        w->recent[1] = period == w->period + 1 ? w->recent[0] : 0;
        w->recent[0] = 0;
        w->period = period;
    }
}

static int64_t room(const struct window *w)
{
    return WINDOW_MIN + w->recent[0] + w->recent[1] - (w->sent - w->arrived);
}

void window_cut(struct window *w, struct buf *out)
{
    if (w->queued || (int64_t)out->n >= room(w)) {
        struct window_chunk *c = mem_alloc(sizeof(*c));
        size_t cap = out->n + MARK_BYTES; // it may wait for long, so it keeps no other room
        c->packets = (struct buf){mem_realloc(out->p, cap), out->n, cap};
        *out = (struct buf){0};
        w->queued += c->packets.cap;
        STAILQ_INSERT_TAIL(&w->chunks, c, link);
    }
}

struct buf *window_next(struct window *w, struct buf *out, bool all, struct mono now)
{
    if (!STAILQ_EMPTY(&w->chunks) && !STAILQ_FIRST(&w->chunks)->packets.n) {
        pop(w);
    }
    struct buf *b = STAILQ_EMPTY(&w->chunks) ? out : &STAILQ_FIRST(&w->chunks)->packets;
    age(w, now);
    if (!b->n || (room(w) <= 0 && !all)) {
        return NULL;
    }
    w->queued -= b == out ? 0 : b->cap;
    w->sent += (int64_t)b->n;
    if (w->sent - w->marked >= WINDOW_CHUNK) {
        w->marked = w->sent;
        qpacket_put(b, QPACKET_RECEIVED, w->marked, SLICE_NULL);
    }
    return b;
}

void window_on_mark(struct window *w, int64_t position, struct mono now)
{
    if (position > w->arrived && position <= w->marked) {
        age(w, now);
        w->recent[0] += position - w->arrived;
        w->arrived = position;
    }
}
