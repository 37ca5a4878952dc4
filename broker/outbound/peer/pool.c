// SPDX-License-Identifier: Apache-2.0
#include "broker/outbound/peer/pool.h"

#include "base/log_rate.h"
#include "base/mem.h"
#include "broker/metadata/brokers.h"
#include "broker/outbound/peer/conn.h"

enum {
    RESPONSE_TIMEOUT_MS = 30000, // request.timeout.ms
    RETRY_MS = 200,              // after a failure
    SHARED_CALLS_MAX = 256       // in one request
};

struct kpeers_conn {
    struct kpeer peer; // first
    LIST_ENTRY(kpeers_conn) link, due_link;
    bool is_due;
    enum kpeers_use use;
    int64_t epoch; // the broker epoch; -1: not registered
    struct kpeers_calls queued, sent;
    const struct kpeers_shared *shared; // NULL: each call is a request
};

static void complete_calls(struct kpeers_calls *calls, const void *response)
{
    struct kpeers_calls all = TAILQ_HEAD_INITIALIZER(all);
    TAILQ_CONCAT(&all, calls, link);
    for (struct kpeers_call *c; (c = TAILQ_FIRST(&all));) {
        TAILQ_REMOVE(&all, c, link);
        buf_fini(&c->frame);
        c->done(c, response); // It may begin a new call.
    }
}

static void fail_calls(struct kpeers_conn *conn)
{
    TAILQ_CONCAT(&conn->sent, &conn->queued, link);
    complete_calls(&conn->sent, NULL);
}

// The broker may be an older Apache Kafka.
static bool takes_shared(const struct kpeers_conn *conn)
{
    const struct kcluster_api *api = kpeer_api(&conn->peer, conn->shared->key);
    return api && api->last >= conn->shared->first_version;
}

static bool on_versions(struct kpeer *p)
{
    struct kpeers_conn *conn = (struct kpeers_conn *)p;
    if (!takes_shared(conn)) {
        struct kpeers_call *c;
        TAILQ_FOREACH (c, &conn->queued, link) {
            c->unsupported = true;
        }
        fail_calls(conn);
    }
    return true;
}

static bool on_response(struct kpeer *p, int16_t key, const void *msg)
{
    (void)key;
    complete_calls(&((struct kpeers_conn *)p)->sent, msg);
    return true;
}

static void on_lost(struct kpeer *p)
{
    if (p->loss == KPEER_SILENT) {
        log_some(&p->peers->env->log, LOG_WARN, LOG_ONE, 0, "broker %d does not answer", p->id);
    }
    fail_calls((struct kpeers_conn *)p);
}

static void after_pause(void *owner)
{
    struct kpeers_conn *conn = owner;
    if (!TAILQ_EMPTY(&conn->queued) && kpeer_may_dial(&conn->peer) &&
        !kpeer_dial(&conn->peer, RESPONSE_TIMEOUT_MS)) {
        fail_calls(conn); // The broker has left the cluster.
    }
}

static struct kpeers_conn *find(struct kpeers *peers, int32_t id, enum kpeers_use use)
{
    struct kpeers_conn *conn;
    LIST_FOREACH (conn, &peers->conns, link) {
        if (conn->peer.id == id && conn->use == use) {
            return conn;
        }
    }
    conn = mem_zalloc(sizeof(*conn));
    conn->peer = (struct kpeer){.id = id,
                                .retry_ms = RETRY_MS,
                                .pause = {.fire = after_pause, .owner = conn},
                                .on_versions = on_versions,
                                .on_response = on_response,
                                .on_lost = on_lost};
    kpeer_init(&conn->peer, peers);
    conn->use = use;
    conn->epoch = kbrokers_epoch_of(peers->meta, id);
    TAILQ_INIT(&conn->queued);
    TAILQ_INIT(&conn->sent);
    LIST_INSERT_HEAD(&peers->conns, conn, link);
    return conn;
}

void kpeers_fini(struct kpeers *peers)
{
    for (struct kpeers_conn *conn; (conn = LIST_FIRST(&peers->conns));) {
        must(TAILQ_EMPTY(&conn->sent));
        must(TAILQ_EMPTY(&conn->queued));
        LIST_REMOVE(conn, link);
        kpeer_fini(&conn->peer);
        mem_free(conn);
    }
}

static void enqueue(struct kpeers_conn *conn, struct kpeers_call *c)
{
    TAILQ_INSERT_TAIL(&conn->queued, c, link);
    if (!conn->is_due) {
        conn->is_due = true;
        LIST_INSERT_HEAD(&conn->peer.peers->due, conn, due_link);
    }
}

void kpeers_request(struct kpeers *peers, int32_t broker, int16_t key, int16_t version,
                    const void *msg, struct kpeers_call *c)
{
    struct kpeers_conn *conn = find(peers, broker, c->use);
    c->frame = (struct buf){0};
    kpeer_encode(&conn->peer, &c->frame, key, version, msg);
    enqueue(conn, c);
}

void kpeers_share(struct kpeers *peers, int32_t broker, const struct kpeers_shared *kind,
                  struct kpeers_call *c)
{
    struct kpeers_conn *conn = find(peers, broker, kind->use);
    conn->shared = kind;
    conn->peer.greeting = KPEER_ANONYMOUS;
    c->frame = (struct buf){0};
    c->unsupported = false;
    enqueue(conn, c);
}

static struct kpeers_call *take_next(struct kpeers_conn *conn)
{
    struct kpeers_call *c = TAILQ_FIRST(&conn->queued);
    TAILQ_REMOVE(&conn->queued, c, link);
    TAILQ_INSERT_TAIL(&conn->sent, c, link);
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

static void send_shared(struct kpeers_conn *conn)
{
    struct kpeers_call *calls[SHARED_CALLS_MAX];
    struct arena mem = {0};
    int32_t n = 0;
    while (!TAILQ_EMPTY(&conn->queued) && fits(calls, n, TAILQ_FIRST(&conn->queued))) {
        calls[n++] = take_next(conn);
    }
    kpeer_request(&conn->peer, conn->shared->key, conn->shared->last_version,
                  conn->shared->make(&mem, calls, n));
    arena_fini(&mem);
}

static void send_next(struct kpeers_conn *conn)
{
    if (!conn->shared) {
        kpeer_send(&conn->peer, &take_next(conn)->frame);
    } else if (!takes_shared(conn)) {
        kpeer_greet(&conn->peer); // so that the calls do not end at the end of a turn
    } else {
        send_shared(conn);
    }
    kpeer_expect(&conn->peer, RESPONSE_TIMEOUT_MS);
}

void kpeers_run(struct kpeers *peers)
{
    for (struct kpeers_conn *conn = LIST_FIRST(&peers->due), *next; conn; conn = next) {
        next = LIST_NEXT(conn, due_link);
        if (TAILQ_EMPTY(&conn->queued)) {
            conn->is_due = false;
            LIST_REMOVE(conn, due_link);
        } else if (kloop_is_stopping(peers->loop)) {
            fail_calls(conn);
        } else if (kpeer_is_free(&conn->peer)) {
            send_next(conn);
        } else if (kpeer_may_dial(&conn->peer) && !kpeer_dial(&conn->peer, RESPONSE_TIMEOUT_MS)) {
            kpeer_pause(&conn->peer, RETRY_MS);
        }
    }
}

static void disconnect(struct kpeers_conn *conn)
{
    kpeer_close(&conn->peer);
    if (!conn->peer.is_open) {
        fail_calls(conn);
    }
}

void kpeers_disconnect(struct kpeers *peers, int32_t broker, enum kpeers_use use)
{
    disconnect(find(peers, broker, use));
}

void kpeers_disconnect_all(struct kpeers *peers, int32_t broker)
{
    struct kpeers_conn *conn;
    LIST_FOREACH (conn, &peers->conns, link) {
        if (conn->peer.id == broker) {
            disconnect(conn);
        }
    }
}

void kpeers_on_brokers(struct kpeers *peers)
{
    struct kpeers_conn *conn;
    LIST_FOREACH (conn, &peers->conns, link) {
        int64_t before = conn->epoch;
        conn->epoch = kbrokers_epoch_of(peers->meta, conn->peer.id);
        if (before >= 0 && before != conn->epoch) {
            disconnect(conn);
        }
    }
}

// ---- all connections of the loop

static struct kpeer *find_dialing(const struct kpeers *peers, uint64_t dial)
{
    struct kpeer *p = LIST_FIRST(&peers->all);
    while (p && p->dial != dial) {
        p = LIST_NEXT(p, link);
    }
    return p;
}

static struct kpeer *find_connected(const struct kpeers *peers, uint32_t conn)
{
    struct kpeer *p = LIST_FIRST(&peers->connected[conn % KPEERS_BUCKETS]);
    while (p && p->conn != conn) {
        p = LIST_NEXT(p, bucket_link);
    }
    return p;
}

bool kpeers_on_event(struct kpeers *peers, const struct env_event *ev)
{
    bool is_of_dial = ev->type == ENV_DIALED || ev->type == ENV_DIAL_FAILED;
    struct kpeer *p =
        is_of_dial ? find_dialing(peers, ev->dialed.dial) : find_connected(peers, ev->conn);
    if (p) {
        kpeer_on_event(p, ev);
    }
    return p != NULL;
}

static bool is_pooled(const struct kpeer *p)
{
    return p->on_lost == on_lost;
}

void kpeers_close(struct kpeers *peers)
{
    struct kpeer *p;
    LIST_FOREACH (p, &peers->all, link) {
        if (is_pooled(p)) {
            disconnect((struct kpeers_conn *)p);
        } else {
            kpeer_close(p);
        }
    }
}

bool kpeers_are_closed(const struct kpeers *peers)
{
    const struct kpeer *p;
    LIST_FOREACH (p, &peers->all, link) {
        if (p->conn || (is_pooled(p) && !TAILQ_EMPTY(&((const struct kpeers_conn *)p)->queued))) {
            return false;
        }
    }
    return true;
}
