// SPDX-License-Identifier: Apache-2.0
//
// A connection of this node's broker goes to this node's member if that serves. Otherwise the
// controllers are called one after the other, and the bytes are copied to and from the first one
// that opens a channel. The broker's client sees one server, and keeps its session.
#include "base/mem.h"
#include "broker/quorum/parts.h"

enum { BUFFERED_MAX = 1024 * 1024, AGAIN_MIN_MS = 10, AGAIN_MAX_MS = 1000 };

struct krelay {
    LIST_ENTRY(krelay) link;
    struct kquorum *q;
    uint32_t inner, outer; // 0: closed, or not open yet
    bool is_closing;
    struct buf early; // from the broker, before there is a server
    struct kcall *call;
    size_t failures;
    struct mono since;
    struct ktimer pause;
};

static void close_relay(struct krelay *r)
{
    struct env *env = r->q->env;
    if (r->call) {
        kcall_cancel(r->call);
        r->call = NULL;
    }
    if (r->inner && !r->is_closing) {
        env->ops->close(env, r->inner);
    }
    if (r->outer && !r->is_closing) {
        env->ops->close(env, r->outer);
    }
    r->is_closing = true;
}

void kquorum_adopt(struct kquorum *q, uint32_t conn)
{
    struct krelay *r = mem_alloc(sizeof(*r));
    *r = (struct krelay){.q = q, .inner = conn, .since = q->env->now};
    LIST_INSERT_HEAD(&q->relays, r, link);
    kquorum_set_owner(q, conn, KOWNER_RELAY);
    if (kloop_is_stopping(&q->loop)) {
        close_relay(r);
    }
}

void krelays_close(struct kquorum *q)
{
    struct krelay *r;
    LIST_FOREACH (r, &q->relays, link) {
        close_relay(r);
    }
}

// ---- bytes

static void copy(struct krelay *r, uint32_t from, uint32_t to, struct slice data)
{
    struct env *env = r->q->env;
    buf_put_slice(&r->early, data);
    if (to && env->ops->send(env, to, &r->early) > BUFFERED_MAX) {
        env->ops->pause(env, from, true);
    } else if (r->early.n > BUFFERED_MAX) { // a client waits for the response to its handshake
        close_relay(r);
    }
}

void krelays_on_event(struct kquorum *q, const struct env_event *ev)
{
    struct krelay *r = LIST_FIRST(&q->relays);
    while (r->inner != ev->conn && r->outer != ev->conn) {
        r = LIST_NEXT(r, link);
    }
    uint32_t other = r->inner == ev->conn ? r->outer : r->inner;
    if (ev->type == ENV_CLOSED) {
        *(r->inner == ev->conn ? &r->inner : &r->outer) = 0;
        close_relay(r);
    } else if (!r->is_closing && ev->type == ENV_DATA) {
        copy(r, ev->conn, other, ev->data);
    } else if (!r->is_closing && other) {
        q->env->ops->pause(q->env, other, false);
    }
}

// ---- finding a server

static void count_failure(struct krelay *r)
{
    if (++r->failures >= ksearch_count(r->q)) {
        int64_t ms = AGAIN_MIN_MS + mono_diff_ms(r->q->env->now, r->since) / 4;
        r->failures = 0;
        kloop_after(&r->q->loop, &r->pause, ms < AGAIN_MAX_MS ? ms : AGAIN_MAX_MS);
    }
}

static void on_called(struct kcall *c, enum kcall_result result, uint32_t conn,
                      const struct hello_status *status)
{
    (void)status;
    struct krelay *r = c->owner;
    r->call = NULL;
    if (result != KCALL_OPEN) {
        count_failure(r);
        return;
    }
    r->outer = conn;
    kquorum_set_owner(r->q, conn, KOWNER_RELAY);
    if (r->early.n) {
        copy(r, r->inner, r->outer, SLICE_NULL);
    }
}

// The cursor is shared, so that a new connection does not begin at the server that has gone silent.
static void call_next(struct krelay *r)
{
    struct kquorum *q = r->q;
    while (!r->call && !r->pause.place) {
        int32_t id;
        struct env_target to = ksearch_target(q, q->relay_cursor++ % ksearch_count(q), &id);
        if (to.port) {
            r->call = kcall_begin(q, to, id, KCHANNEL_SESSION, q->set->quorum_timeout_ms);
            r->call->done = on_called;
            r->call->owner = r;
        } else {
            count_failure(r);
        }
    }
}

static void give_to_member(struct krelay *r)
{
    struct kmember *m = &r->q->member;
    uint32_t conn = r->inner;
    r->inner = 0;
    close_relay(r);
    kmember_accept(m, KCHANNEL_SESSION, conn, (struct net_addr){.family = 4, .ip = {127, 0, 0, 1}});
    if (r->early.n) {
        kmember_step(
            m, &(struct env_event){.type = ENV_DATA, .conn = conn, .data = buf_slice(&r->early)});
    }
}

void krelays_run(struct kquorum *q)
{
    for (struct krelay *r = LIST_FIRST(&q->relays), *next; r; r = next) {
        next = LIST_NEXT(r, link);
        if (!r->is_closing && !r->outer && kmember_offers(&q->member, KCHANNEL_SESSION)) {
            give_to_member(r);
        } else if (!r->is_closing && !r->outer) {
            call_next(r);
        }
        if (!r->inner && !r->outer) {
            kloop_cancel(&q->loop, &r->pause);
            LIST_REMOVE(r, link);
            buf_fini(&r->early);
            mem_free(r);
        }
    }
}
