// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/timeline/neighbours.h"

#include "base/mem.h"
#include "broker/metadata/brokers.h"
#include "broker/metadata/metadata.h"
#include "broker/outbound/peer/conn.h"

enum {
    TIMEOUT_MS = 5000,
    RETRY_MIN_MS = 500,
    RETRY_MAX_MS = 30000,
    // So many brokers that fail are tried in each direction. If this one is cut off, it would
    // otherwise dial the whole cluster.
    FAILING_MAX = 4
};

struct kneighbour {
    struct kpeer peer; // first
    struct kneighbours *all;
    LIST_ENTRY(kneighbour) link;
    int64_t epoch; // of its registration
    bool is_wanted;
    bool has_ended; // it is freed when its connection is closed
    bool is_unable; // it is Apache Kafka or an earlier release
    bool is_failing;
    // Arrivals. It gets all entries up to `all_until`, and has what it needs up to `copied`.
    uint64_t all_until, copied, in_flight;
};

// ---- one neighbour

static void set_failing(struct kneighbour *n, bool is_failing)
{
    int32_t longer_ms = 2 * n->peer.retry_ms < RETRY_MAX_MS ? 2 * n->peer.retry_ms : RETRY_MAX_MS;
    n->peer.retry_ms = is_failing ? longer_ms : RETRY_MIN_MS;
    n->all->must_choose |= n->is_failing != is_failing;
    n->is_failing = is_failing;
}

static bool needs_copies(const struct kneighbour *n)
{
    return !n->is_unable && (n->copied < n->all_until || n->copied < n->all->own_arrival);
}

static bool on_versions(struct kpeer *p)
{
    struct kneighbour *n = (struct kneighbour *)p;
    n->is_unable = !kpeer_api(p, KAPI_copy_events);
    n->all->must_choose |= n->is_unable;
    return true;
}

static bool on_response(struct kpeer *p, int16_t key, const void *msg)
{
    (void)key;
    struct kneighbour *n = (struct kneighbour *)p;
    bool is_refused = ((const struct copy_events_response *)msg)->error_code != KERR_NONE;
    set_failing(n, is_refused);
    if (is_refused) {
        kpeer_pause(p, p->retry_ms);
    } else {
        n->copied = n->in_flight;
    }
    return true;
}

// The other side also closes a connection that is only idle.
static void on_lost(struct kpeer *p)
{
    struct kneighbour *n = (struct kneighbour *)p;
    if (needs_copies(n)) {
        set_failing(n, true);
    }
}

static void send_batch(struct kneighbour *n)
{
    const struct kneighbours *c = n->all;
    struct buf events = {0};
    const struct kentry *e = kentries_after(c->entries, n->copied);
    for (size_t bytes = 0; e && bytes < KNEIGHBOURS_BATCH_BYTES; e = TAILQ_NEXT(e, link)) {
        if (e->arrival <= n->all_until || e->event.process == c->entries->process) {
            buf_put(&events, &(struct slice){e->bytes, e->n}, sizeof(struct slice));
            bytes += e->n;
        }
    }
    n->in_flight = e ? e->arrival - 1 : c->entries->arrivals;
    kpeer_request(&n->peer, KAPI_copy_events, 0,
                  &(struct copy_events_request){(struct slice *)(void *)events.p,
                                                (int32_t)(events.n / sizeof(struct slice)),
                                                slice_str(c->peers->meta->self.cluster_id)});
    kpeer_expect(&n->peer, TIMEOUT_MS);
    buf_fini(&events);
}

static void serve(struct kneighbour *n)
{
    if (!n->all_until) { // only a first copy shows whether it takes any
        n->all_until = n->all->entries->arrivals;
    }
    if (n->is_unable) {
        kpeer_close(&n->peer);
    } else if (!needs_copies(n) || n->peer.pause.place) {
        return;
    } else if (kpeer_is_free(&n->peer)) {
        send_batch(n);
    } else if (kpeer_may_dial(&n->peer)) {
        kpeer_dial(&n->peer, TIMEOUT_MS);
    }
}

static void free_neighbour(struct kneighbour *n)
{
    LIST_REMOVE(n, link);
    kpeer_fini(&n->peer);
    mem_free(n);
}

// ---- the ring

static struct kneighbour *neighbour_of(struct kneighbours *c, const struct kcluster_broker *b)
{
    struct kneighbour *n;
    LIST_FOREACH (n, &c->list, link) {
        if (n->peer.id == b->id && n->epoch == b->epoch && !n->has_ended) {
            return n;
        }
    }
    n = mem_alloc(sizeof(*n));
    *n = (struct kneighbour){.peer = {.id = b->id,
                                      .greeting = KPEER_ANONYMOUS,
                                      .retry_ms = RETRY_MIN_MS,
                                      .is_quiet = true,
                                      .on_versions = on_versions,
                                      .on_response = on_response,
                                      .on_lost = on_lost},
                             .all = c,
                             .epoch = b->epoch,
                             .all_until = c->entries->arrivals};
    kpeer_init(&n->peer, c->peers);
    LIST_INSERT_HEAD(&c->list, n, link);
    return n;
}

// Wants the brokers in one direction, up to the first that takes copies. It passes over those in
// `rack`, unless that is null.
static void walk(struct kneighbours *c, bool is_upward, struct slice rack)
{
    const struct kmetadata *meta = c->peers->meta;
    int32_t count = meta->brokers->brokers_n, lower = 0, failing = 0;
    while (lower < count && meta->brokers_by_id[lower]->id < meta->self.id) {
        lower++;
    }
    for (int32_t i = 0; i < count && failing < FAILING_MAX; i++) {
        int32_t at = is_upward ? lower + i : lower + count - 1 - i;
        const struct kcluster_broker *b = meta->brokers_by_id[at % count];
        if (b->id == meta->self.id || (rack.p && slice_eq(b->rack, rack))) {
            continue;
        }
        struct kneighbour *n = neighbour_of(c, b);
        n->is_wanted = true;
        if (!n->is_unable && !n->is_failing && !b->health.verdict) {
            return;
        }
        failing += !n->is_unable;
    }
}

static void choose(struct kneighbours *c)
{
    const struct kmetadata *meta = c->peers->meta;
    struct kneighbour *n;
    LIST_FOREACH (n, &c->list, link) {
        n->is_wanted = false;
    }
    if (meta->brokers) {
        const struct kcluster_broker *self = kbrokers_find(meta, meta->self.id);
        walk(c, true, SLICE_NULL);
        walk(c, false, SLICE_NULL);
        walk(c, true, self ? self->rack : SLICE_NULL);
    }
    LIST_FOREACH (n, &c->list, link) {
        n->has_ended |= !n->is_wanted;
    }
}

void kneighbours_send_all(struct kneighbours *c)
{
    struct kneighbour *n;
    LIST_FOREACH (n, &c->list, link) {
        n->all_until = c->entries->arrivals;
    }
}

void kneighbours_run(struct kneighbours *c)
{
    if (kloop_is_stopping(c->peers->loop) || !c->peers->meta->has_entities) {
        return;
    }
    if (c->must_choose) {
        c->must_choose = false;
        choose(c);
    }
    for (struct kneighbour *n = LIST_FIRST(&c->list), *next; n; n = next) {
        next = LIST_NEXT(n, link);
        if (!n->has_ended) {
            serve(n);
            continue;
        }
        kpeer_abort(&n->peer);
        if (!n->peer.conn) {
            free_neighbour(n);
        }
    }
}

void kneighbours_fini(struct kneighbours *c)
{
    for (struct kneighbour *n = LIST_FIRST(&c->list), *next; n; n = next) {
        next = LIST_NEXT(n, link);
        free_neighbour(n);
    }
}
