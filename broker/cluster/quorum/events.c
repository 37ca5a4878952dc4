// SPDX-License-Identifier: Apache-2.0
//
// A node without a broker has no part in the timeline, and may be unable to log in at the brokers.
// So it keeps its events in memory, and each broker fetches them with the node's status.
#include "base/mem.h"
#include "broker/cluster/quorum/parts.h"

enum { RESPONSE_BYTES = 512 << 10 }; // a response ends with the event that reaches this size

static void put(void *quorum, const struct kevent *e)
{
    struct kquorum *q = quorum;
    kentries_put_own(&q->events.own, e, q->id, q->env);
}

void kquorum_events_init(struct kquorum *q)
{
    kentries_init(&q->events.own);
    q->loop.events = q->set->is_broker ? (struct kevent_sink){kevent_box_put, &q->port.events}
                                       : (struct kevent_sink){put, q};
}

void kquorum_events_fini(struct kquorum *q)
{
    q->loop.events = (struct kevent_sink){0};
    kevent_box_fini(&q->port.events);
    kentries_take(&q->events.own, &q->port.fetched, q->env->wall);
    kentries_fini(&q->events.own);
}

// ---- the controller

// It has only its own events, so their sequences are their arrivals.
void kquorum_events_give(struct kquorum *q, struct krequest *r, struct hello_response *out)
{
    const struct hello_request *hello = r->msg;
    if (!hello->takes_events) {
        return;
    }
    uint64_t seen = 0;
    for (const struct timeline_mark *m = hello->seen; m < hello->seen + hello->seen_n; m++) {
        seen = m->process == q->events.own.process ? (uint64_t)m->sequence : seen;
    }
    struct buf all = {0};
    const struct kentry *e = kentries_after(&q->events.own, seen);
    for (size_t bytes = 0; e && bytes < RESPONSE_BYTES; e = TAILQ_NEXT(e, link)) {
        buf_put(&all, &(struct slice){e->bytes, e->n}, sizeof(struct slice));
        bytes += e->n;
    }
    if (all.n) {
        out->events = memcpy(arena_alloc(&r->mem, all.n), all.p, all.n);
        out->events_n = (int32_t)(all.n / sizeof(struct slice));
    }
    buf_fini(&all);
}

// ---- the broker

void kquorum_events_ask(struct kquorum *q, struct hello_request *hello)
{
    if (q->set->is_broker && !hello->channel && !hello->question.kind) {
        hello->takes_events = true;
        hello->seen = q->events.seen;
        hello->seen_n = q->events.seen_n;
    }
}

// A process whose mark is pushed out sends its events once more, which does no harm.
static void mark(struct kquorum_events *x, const struct timeline_event *e)
{
    int32_t at = 0;
    while (at < x->seen_n && x->seen[at].process != e->process) {
        at++;
    }
    x->seen_n += at == x->seen_n && at < KQUORUM_MARKS;
    at = at < KQUORUM_MARKS ? at : KQUORUM_MARKS - 1;
    memmove(&x->seen[1], &x->seen[0], (size_t)at * sizeof(*x->seen));
    x->seen[0] = (struct timeline_mark){e->process, e->sequence};
}

// If the broker has not taken the last ones yet, these come again with the next response.
void kquorum_events_take(struct kquorum *q, const struct hello_response *a)
{
    if (!a->events_n || q->port.fetched) {
        return;
    }
    struct kentry_list *list = mem_alloc(sizeof(*list));
    TAILQ_INIT(list);
    for (int32_t i = 0; i < a->events_n; i++) {
        struct kentry *e = kentry_decode(a->events[i]);
        if (e) {
            mark(&q->events, &e->event);
            TAILQ_INSERT_TAIL(list, e, link);
        }
    }
    q->port.fetched = list;
}
