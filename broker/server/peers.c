// SPDX-License-Identifier: Apache-2.0
#include "broker/server/peers.h"

#include "base/mem.h"
#include "broker/server/peer.h"
#include "broker/server/server.h"

enum {
    ANSWER_MS = 30000, // request.timeout.ms
    AGAIN_MS = 200     // after a failure
};

struct kline {
    struct kpeer peer; // first
    LIST_ENTRY(kline) link;
    enum kpeers_use use;
    int64_t epoch; // of the broker; -1: it is not registered
    struct kpeers_calls due;
    struct kpeers_call *sent; // NULL: none
    // Without a connection: nobody is dialed until then. With one: when an answer is too late.
    struct ktimer timer;
};

// None of what was asked so far gets an answer.
static void fail(struct kbroker *b, struct kline *l)
{
    struct kpeers_calls all = TAILQ_HEAD_INITIALIZER(all);
    TAILQ_CONCAT(&all, &l->due, link);
    if (l->sent) {
        TAILQ_INSERT_HEAD(&all, l->sent, link);
        l->sent = NULL;
    }
    for (struct kpeers_call *c; (c = TAILQ_FIRST(&all));) {
        TAILQ_REMOVE(&all, c, link);
        buf_fini(&c->frame);
        c->done(b, c, NULL); // it may ask again
    }
}

static bool on_answer(struct kbroker *b, struct kpeer *p, int16_t key, const void *msg)
{
    (void)key;
    struct kline *l = (struct kline *)p;
    struct kpeers_call *c = l->sent;
    l->sent = NULL;
    ktimers_clear(&b->timers, &l->timer);
    c->done(b, c, msg);
    return true;
}

static void on_lost(struct kbroker *b, struct kpeer *p)
{
    struct kline *l = (struct kline *)p;
    ktimers_set(&b->timers, &l->timer, mono_add_ms(b->env->now, AGAIN_MS));
    fail(b, l);
}

static int64_t epoch_of(const struct kbroker *b, int32_t id)
{
    const struct kcluster_broker *is = kbroker_find(b, id);
    return is ? is->epoch : -1;
}

static struct kline *find(struct kbroker *b, int32_t id, enum kpeers_use use)
{
    struct kline *l;
    LIST_FOREACH (l, &b->peers.lines, link) {
        if (l->peer.id == id && l->use == use) {
            return l;
        }
    }
    l = mem_zalloc(sizeof(*l));
    l->peer = (struct kpeer){.id = id, .asked = -1, .answered = on_answer, .lost = on_lost};
    l->use = use;
    l->epoch = epoch_of(b, id);
    l->timer.kind = KTIMER_PEERS;
    l->timer.owner = l;
    TAILQ_INIT(&l->due);
    LIST_INSERT_HEAD(&b->peers.lines, l, link);
    return l;
}

void kpeers_fini(struct kbroker *b)
{
    for (struct kline *l; (l = LIST_FIRST(&b->peers.lines));) {
        must(!l->sent && TAILQ_EMPTY(&l->due));
        ktimers_clear(&b->timers, &l->timer);
        LIST_REMOVE(l, link);
        kpeer_fini(&l->peer);
        mem_free(l);
    }
}

void kpeers_ask(struct kbroker *b, int32_t broker, int16_t key, int16_t version, const void *msg,
                struct kpeers_call *c)
{
    struct kline *l = find(b, broker, c->use);
    c->frame = (struct buf){0};
    kpeer_encode(&c->frame, key, version, msg);
    TAILQ_INSERT_TAIL(&l->due, c, link);
}

void kpeers_on_timer(struct kbroker *b, struct kline *l)
{
    if (l->sent) {
        log_some(&b->env->log, LOG_WARN, LOG_ONE, 0, "broker %d does not answer", l->peer.id);
        kpeer_close(b, &l->peer);
    } else if (!l->peer.conn && !l->peer.dial && !TAILQ_EMPTY(&l->due)) {
        kpeer_dial(b, &l->peer);
        if (!l->peer.dial) {
            fail(b, l); // it has left the cluster
        }
    }
}

bool kpeers_on_event(struct kbroker *b, const struct env_event *ev)
{
    struct kline *l;
    LIST_FOREACH (l, &b->peers.lines, link) {
        if (kpeer_on_event(b, &l->peer, ev)) {
            return true;
        }
    }
    return false;
}

static void send_next(struct kbroker *b, struct kline *l)
{
    l->sent = TAILQ_FIRST(&l->due);
    TAILQ_REMOVE(&l->due, l->sent, link);
    kpeer_send(b, &l->peer, &l->sent->frame);
    ktimers_set(&b->timers, &l->timer, mono_add_ms(b->env->now, ANSWER_MS));
}

void kpeers_run(struct kbroker *b)
{
    struct kline *l;
    LIST_FOREACH (l, &b->peers.lines, link) {
        if (TAILQ_EMPTY(&l->due)) {
            continue;
        }
        if (b->peers.closing) {
            fail(b, l);
        } else if (kpeer_is_free(&l->peer)) {
            send_next(b, l);
        } else if (!l->peer.conn && !l->peer.dial && !l->timer.place) {
            kpeer_dial(b, &l->peer);
            if (!l->peer.dial) {
                ktimers_set(&b->timers, &l->timer, mono_add_ms(b->env->now, AGAIN_MS));
            }
        }
    }
}

static void hang_up(struct kbroker *b, struct kline *l)
{
    kpeer_close(b, &l->peer);
    if (!l->peer.conn) {
        fail(b, l);
    }
}

void kpeers_hang_up(struct kbroker *b, int32_t broker, enum kpeers_use use)
{
    hang_up(b, find(b, broker, use));
}

void kpeers_on_brokers(struct kbroker *b)
{
    struct kline *l;
    LIST_FOREACH (l, &b->peers.lines, link) {
        int64_t was = l->epoch;
        l->epoch = epoch_of(b, l->peer.id);
        if (was >= 0 && was != l->epoch) {
            hang_up(b, l);
        }
    }
}

void kpeers_close(struct kbroker *b)
{
    struct kline *l;
    b->peers.closing = true;
    LIST_FOREACH (l, &b->peers.lines, link) {
        hang_up(b, l);
    }
}

bool kpeers_are_closed(const struct kbroker *b)
{
    const struct kline *l;
    LIST_FOREACH (l, &b->peers.lines, link) {
        if (l->peer.conn || !TAILQ_EMPTY(&l->due)) {
            return false;
        }
    }
    return true;
}
