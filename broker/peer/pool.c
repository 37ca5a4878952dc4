// SPDX-License-Identifier: Apache-2.0
#include "broker/peer/pool.h"

#include "base/log_rate.h"
#include "base/mem.h"
#include "broker/base/loop.h"
#include "broker/metadata/brokers.h"
#include "broker/peer/conn.h"

enum {
    ANSWER_MS = 30000,     // request.timeout.ms
    AGAIN_MS = 200,        // after a failure
    SHARED_CALLS_MAX = 256 // in one request
};

struct kpeers_conn {
    struct kpeer peer; // first
    struct kpeers *peers;
    LIST_ENTRY(kpeers_conn) link;
    enum kpeers_use use;
    int64_t epoch; // of the broker; -1: it is not registered
    struct kpeers_calls due, sent;
    const struct kpeers_shared *shared; // NULL: each call is a request
    bool knows_version;                 // of shared requests on this connection
    int16_t version;
    // Without a connection: nobody is dialed until then. With one: when an answer is too late.
    struct ktimer timer;
};

static void end_calls(struct kpeers_calls *calls, const void *answer)
{
    struct kpeers_calls all = TAILQ_HEAD_INITIALIZER(all);
    TAILQ_CONCAT(&all, calls, link);
    for (struct kpeers_call *c; (c = TAILQ_FIRST(&all));) {
        TAILQ_REMOVE(&all, c, link);
        buf_fini(&c->frame);
        c->done(c, answer); // it may ask again
    }
}

// None of what was asked so far gets an answer.
static void fail(struct kpeers_conn *l)
{
    TAILQ_CONCAT(&l->sent, &l->due, link);
    end_calls(&l->sent, NULL);
}

static void take_versions(struct kpeers_conn *l, const struct api_versions_response *a)
{
    for (int32_t i = 0; i < a->api_keys_n; i++) {
        int16_t last = a->api_keys[i].max_version;
        if (a->api_keys[i].api_key == l->shared->key && last >= l->shared->first_version) {
            l->version = last < l->shared->last_version ? last : l->shared->last_version;
            l->knows_version = true;
            return;
        }
    }
    struct kpeers_call *c;
    TAILQ_FOREACH (c, &l->due, link) {
        c->unsupported = !a->error_code;
    }
    end_calls(&l->due, NULL);
}

static bool on_answer(struct kpeer *p, int16_t key, const void *msg)
{
    struct kpeers_conn *l = (struct kpeers_conn *)p;
    struct kpeers *peers = l->peers;
    kloop_cancel(peers->loop, &l->timer);
    if (l->shared && key == KAPI_api_versions) {
        take_versions(l, msg);
    } else {
        end_calls(&l->sent, msg);
    }
    return true;
}

static void on_lost(struct kpeer *p)
{
    struct kpeers_conn *l = (struct kpeers_conn *)p;
    struct kpeers *peers = l->peers;
    l->knows_version = false;
    kloop_after(peers->loop, &l->timer, AGAIN_MS);
    fail(l);
}

static void on_timer(void *owner)
{
    struct kpeers_conn *l = owner;
    struct kpeers *peers = l->peers;
    if (l->peer.pending_key >= 0) {
        log_some(&peers->env->log, LOG_WARN, LOG_ONE, 0, "broker %d does not answer", l->peer.id);
        kpeer_close(peers, &l->peer);
    } else if (!l->peer.conn && !l->peer.dial && !TAILQ_EMPTY(&l->due)) {
        kpeer_dial(peers, &l->peer);
        if (!l->peer.dial) {
            fail(l); // it has left the cluster
        }
    }
}

static struct kpeers_conn *find(struct kpeers *peers, int32_t id, enum kpeers_use use)
{
    struct kpeers_conn *l;
    LIST_FOREACH (l, &peers->lines, link) {
        if (l->peer.id == id && l->use == use) {
            return l;
        }
    }
    l = mem_zalloc(sizeof(*l));
    l->peer =
        (struct kpeer){.id = id, .pending_key = -1, .on_response = on_answer, .on_lost = on_lost};
    l->use = use;
    l->epoch = kbrokers_epoch_of(peers->meta, id);
    l->peers = peers;
    ktimer_init(&l->timer, on_timer, l);
    TAILQ_INIT(&l->due);
    TAILQ_INIT(&l->sent);
    LIST_INSERT_HEAD(&peers->lines, l, link);
    return l;
}

void kpeers_fini(struct kpeers *peers)
{
    for (struct kpeers_conn *l; (l = LIST_FIRST(&peers->lines));) {
        must(TAILQ_EMPTY(&l->sent));
        must(TAILQ_EMPTY(&l->due));
        kloop_cancel(peers->loop, &l->timer);
        LIST_REMOVE(l, link);
        kpeer_fini(&l->peer);
        mem_free(l);
    }
}

void kpeers_request(struct kpeers *peers, int32_t broker, int16_t key, int16_t version,
                    const void *msg, struct kpeers_call *c)
{
    struct kpeers_conn *l = find(peers, broker, c->use);
    c->frame = (struct buf){0};
    kpeer_encode(&c->frame, key, version, msg);
    TAILQ_INSERT_TAIL(&l->due, c, link);
}

void kpeers_share(struct kpeers *peers, int32_t broker, const struct kpeers_shared *kind,
                  struct kpeers_call *c)
{
    struct kpeers_conn *l = find(peers, broker, kind->use);
    l->shared = kind;
    c->frame = (struct buf){0};
    c->unsupported = false;
    TAILQ_INSERT_TAIL(&l->due, c, link);
}

bool kpeers_on_event(struct kpeers *peers, const struct env_event *ev)
{
    struct kpeers_conn *l;
    LIST_FOREACH (l, &peers->lines, link) {
        if (kpeer_on_event(peers, &l->peer, ev)) {
            return true;
        }
    }
    return false;
}

static struct kpeers_call *take_next(struct kpeers_conn *l)
{
    struct kpeers_call *c = TAILQ_FIRST(&l->due);
    TAILQ_REMOVE(&l->due, c, link);
    TAILQ_INSERT_TAIL(&l->sent, c, link);
    return c;
}

static bool fits(struct kpeers_call *const *calls, int32_t n, const struct kpeers_call *next)
{
    int32_t partitions = next->partitions;
    for (int32_t i = 0; i < n; i++) {
        partitions += calls[i]->partitions;
        if (calls[i]->subject == next->subject || partitions > KPEERS_PARTITIONS_MAX) {
            return false;
        }
    }
    return n < SHARED_CALLS_MAX;
}

static void send_shared(struct kpeers *peers, struct kpeers_conn *l)
{
    struct kpeers_call *calls[SHARED_CALLS_MAX];
    struct arena mem = {0};
    int32_t n = 0;
    while (!TAILQ_EMPTY(&l->due) && fits(calls, n, TAILQ_FIRST(&l->due))) {
        calls[n++] = take_next(l);
    }
    kpeer_request(peers, &l->peer, l->shared->key, l->version, l->shared->make(&mem, calls, n));
    arena_fini(&mem);
}

static void send_next(struct kpeers *peers, struct kpeers_conn *l)
{
    if (!l->shared) {
        kpeer_send(peers, &l->peer, &take_next(l)->frame);
    } else if (!l->knows_version) { // it may be an older Apache Kafka
        kpeer_request(peers, &l->peer, KAPI_api_versions, 0, &(struct api_versions_request){0});
    } else {
        send_shared(peers, l);
    }
    kloop_after(peers->loop, &l->timer, ANSWER_MS);
}

void kpeers_run(struct kpeers *peers)
{
    struct kpeers_conn *l;
    LIST_FOREACH (l, &peers->lines, link) {
        if (TAILQ_EMPTY(&l->due)) {
            continue;
        }
        if (kloop_is_stopping(peers->loop)) {
            fail(l);
        } else if (kpeer_is_free(&l->peer)) {
            send_next(peers, l);
        } else if (!l->peer.conn && !l->peer.dial && !l->timer.place) {
            kpeer_dial(peers, &l->peer);
            if (!l->peer.dial) {
                kloop_after(peers->loop, &l->timer, AGAIN_MS);
            }
        }
    }
}

static void hang_up(struct kpeers *peers, struct kpeers_conn *l)
{
    kpeer_close(peers, &l->peer);
    if (!l->peer.conn) {
        fail(l);
    }
}

void kpeers_disconnect(struct kpeers *peers, int32_t broker, enum kpeers_use use)
{
    hang_up(peers, find(peers, broker, use));
}

void kpeers_on_brokers(struct kpeers *peers)
{
    struct kpeers_conn *l;
    LIST_FOREACH (l, &peers->lines, link) {
        int64_t was = l->epoch;
        l->epoch = kbrokers_epoch_of(peers->meta, l->peer.id);
        if (was >= 0 && was != l->epoch) {
            hang_up(peers, l);
        }
    }
}

void kpeers_close(struct kpeers *peers)
{
    struct kpeers_conn *l;
    LIST_FOREACH (l, &peers->lines, link) {
        hang_up(peers, l);
    }
}

bool kpeers_are_closed(const struct kpeers *peers)
{
    const struct kpeers_conn *l;
    LIST_FOREACH (l, &peers->lines, link) {
        if (l->peer.conn || !TAILQ_EMPTY(&l->due)) {
            return false;
        }
    }
    return true;
}
