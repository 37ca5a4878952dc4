// SPDX-License-Identifier: Apache-2.0
//
// A connection of this node's broker goes to this node's member if that serves. Otherwise the
// controllers are called one after the other, and the bytes are copied to and from the first one
// that opens a channel. The broker's client sees one server, and keeps its session.
//
// The relay ends if that controller is silent, or if this node's member serves again. The client
// then connects anew.
#include "base/mem.h"
#include "base/strain.h"
#include "broker/cluster/quorum/parts.h"

enum {
    BUFFERED_MAX = 1024 * 1024,
    AGAIN_MIN_MS = 10,
    AGAIN_MAX_MS = 1000,
    NEXT_CALL_MS = 100,
    ELECTION_MS = 500,
    DELAY_TICKS = 2, // a response that takes longer shows an overload of either node
    SILENT_TICKS = 8 // in kquorum_suspicion_ms()
};

struct krelay {
    LIST_ENTRY(krelay) link;
    struct kquorum *q;
    uint32_t inner, outer; // 0: closed, or not open yet
    bool is_closing;
    struct buf early; // from the broker, before there is a server
    size_t tried;     // controllers, in this round
    struct mono since;
    struct ktimer pause;

    // While `outer` is open.
    int32_t server;
    struct kqcall *watch; // asks the server for its status in each tick
    bool is_watched;      // that call has had a response
    int64_t ticks, silent_ticks;
    struct mono answered; // the watch, the last time
    bool has_delay;       // since the last tick
    struct strain strain;
    int64_t member_ticks; // for so long this node's member has served
    struct ktimer tick;
};

static void on_tick(void *relay);

static void cancel_calls(struct krelay *r)
{
    struct kqcall *c;
    LIST_FOREACH (c, &r->q->calls, link) {
        if (c->done && c->owner == r) {
            kqcall_cancel(c);
        }
    }
    r->watch = NULL;
}

static void close_relay(struct krelay *r)
{
    struct env *env = r->q->env;
    cancel_calls(r);
    kloop_cancel(&r->q->loop, &r->tick);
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
    ktimer_init(&r->tick, on_tick, r);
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
        r->silent_ticks = ev->conn == r->outer ? 0 : r->silent_ticks;
        copy(r, ev->conn, other, ev->data);
    } else if (!r->is_closing && other) {
        q->env->ops->pause(q->env, other, false);
    }
}

// ---- the controller that has the session

static int64_t tick_ms_of(const struct kquorum *q)
{
    int64_t ms = kquorum_suspicion_ms(q);
    return (ms ? ms : q->set->quorum_timeout_ms / 2) / SILENT_TICKS + 1;
}

static void on_status(struct kqcall *c, const struct hello_status *status)
{
    (void)status;
    struct krelay *r = c->owner;
    int64_t ms = mono_diff_ms(r->q->env->now, r->answered);
    r->has_delay |= r->is_watched && ms > (1 + DELAY_TICKS) * tick_ms_of(r->q);
    r->answered = r->q->env->now;
    r->is_watched = true;
    r->silent_ticks = 0;
}

static void on_watch_lost(struct kqcall *c, enum kqcall_result result, uint32_t conn,
                          const struct hello_status *status)
{
    (void)result, (void)conn, (void)status;
    struct krelay *r = c->owner;
    r->watch = NULL;
    r->is_watched = false;
}

// The session alone shows too little, because it may be idle or wait for a slow disk.
static void watch(struct krelay *r)
{
    const struct knode *node = knodes_find(&r->q->nodes, r->server);
    if (r->watch) {
        kqcall_repeat(r->watch);
    } else if (node && r->ticks % SILENT_TICKS == 0) {
        r->watch = kqcall_begin(r->q, knode_target(node), r->server, KCHANNEL_NONE,
                                2 * r->q->set->quorum_timeout_ms);
        r->watch->answered = on_status;
        r->watch->done = on_watch_lost;
        r->watch->owner = r;
    }
}

// Time is counted in ticks, so a node that was paused does not blame the controller. A watch that
// still logs in needs several round trips, so the limit is longer then. After a change of the
// controller the broker reads all metadata again, which would make an overload worse.
static void on_tick(void *relay)
{
    struct krelay *r = relay;
    struct kquorum *q = r->q;
    int64_t timeout_ms = kquorum_suspicion_ms(q);
    int64_t tick_ms = tick_ms_of(q);
    strain_tick(&r->strain, r->has_delay);
    r->has_delay = false;
    int64_t limit = (r->is_watched ? strain_timeouts(&r->strain) : 4) * SILENT_TICKS;
    r->member_ticks = kmember_offers(&q->member, KCHANNEL_SESSION) ? r->member_ticks + 1 : 0;
    if (r->member_ticks > SILENT_TICKS) {
        log_info(&q->log, "the broker returns from controller %d to that of this node", r->server);
        close_relay(r);
    } else if (timeout_ms && r->silent_ticks >= limit) {
        log_warn(&q->log, "controller %d has been silent for %lld ms; trying the others", r->server,
                 (long long)(r->silent_ticks * tick_ms));
        close_relay(r);
        q->env->ops->cut(q->env, r->outer);
    } else {
        if (timeout_ms) {
            watch(r);
            r->silent_ticks++;
        }
        r->ticks++;
        kloop_after(&q->loop, &r->tick, tick_ms);
    }
}

// ---- finding a server

static void on_called(struct kqcall *c, enum kqcall_result result, uint32_t conn,
                      const struct hello_status *status)
{
    struct krelay *r = c->owner;
    if (result != KQCALL_OPEN) {
        if (r->tried) { // otherwise the pause is that between two rounds
            kloop_cancel(&r->q->loop, &r->pause);
        }
        return;
    }
    cancel_calls(r);
    r->outer = conn;
    r->server = status->node_id;
    kquorum_set_owner(r->q, conn, KOWNER_RELAY);
    if (r->early.n) {
        copy(r, r->inner, r->outer, SLICE_NULL);
    }
    kloop_after(&r->q->loop, &r->tick, 0);
}

static bool is_calling(const struct krelay *r, struct env_target to)
{
    const struct kqcall *c;
    LIST_FOREACH (c, &r->q->calls, link) {
        if (c->done && c->owner == r && c->peer.to.port == to.port &&
            slice_eq(c->peer.to.host, to.host)) {
            return true;
        }
    }
    return false;
}

// The cursor is shared, so that a new connection does not begin at the server that has gone silent.
// A call without a response stays open while the next one begins.
static void call_next(struct krelay *r)
{
    struct kquorum *q = r->q;
    while (!r->pause.place) {
        if (r->tried++ >= ksearch_count(q)) {
            int64_t ms = AGAIN_MIN_MS + mono_diff_ms(q->env->now, r->since) / 4;
            r->tried = 0;
            kloop_after(&q->loop, &r->pause, ms < AGAIN_MAX_MS ? ms : AGAIN_MAX_MS);
            return;
        }
        int32_t id;
        struct env_target to = ksearch_target(q, q->relay_cursor++ % ksearch_count(q), &id);
        if (to.port && !is_calling(r, to)) {
            struct kqcall *c = kqcall_begin(q, to, id, KCHANNEL_SESSION, q->set->quorum_timeout_ms);
            c->done = on_called;
            c->owner = r;
            kloop_after(&q->loop, &r->pause, NEXT_CALL_MS);
        }
    }
}

// After an election this node's member serves a moment later than the new leader. Waiting for it
// spares the broker a second change of its connection.
static void wait_for_member(struct krelay *r)
{
    struct kquorum *q = r->q;
    struct mono until = mono_add_ms(q->search.since, ELECTION_MS);
    if (kquorum_node(q) && q->env->now.ns < until.ns && !r->pause.place) {
        kloop_at(&q->loop, &r->pause, until);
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
            wait_for_member(r);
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
