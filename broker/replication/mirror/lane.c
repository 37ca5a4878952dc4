// SPDX-License-Identifier: Apache-2.0
//
// A lane is a fetch session at one broker of the source. If its share of the memory allows, it
// fetches the next response while the last one is appended and replicated, and no further. So the
// ISR sets the pace. A broker has several lanes, because a connection over a long distance carries
// only so much.
//
// A source without sessions gets all partitions in each request. Too many take turns.
#include "base/mem.h"
#include "broker/replication/fetch/fetch_session.h"
#include "broker/replication/mirror/parts.h"
#include "broker/replication/replica/append.h"

enum {
    LANES = 8,                 // for each broker
    VERSION_BATCHES = 4,       // earlier ones hide transactions and headers
    REQUEST_BYTES = 256 << 10, // Azure Event Hubs takes 1 MB
    ENTRY_BYTES = 48,          // at most, of a partition and its topic without the name
    WAIT_MS = 500,
    TURN_MS = 20,       // the wait while other partitions are due
    TIMEOUT_MS = 15000, // without a byte
    FAST_MS = 500,      // a full response that takes less time is followed by a much larger one
    SLOW_MS = 2000,     // a response that takes longer is followed by a smaller one
    COMMIT_MS = 2000,   // so long one partition's followers may hold up the others
    MEMORY_SHARE = 8,   // all lanes get at most this fraction of the broker's memory limit
    ROOM_MIN = 1 << 20,
    ROOM_MAX = 16 << 20 // the most that a source of ours sends
};

// The append of one response, directly from its bytes. It may outlive the lane.
struct kdelivery {
    struct kappend append; // first
    struct arena mem;
    struct buf bytes;
    struct kcopy **copies; // one for each part
    struct klane *lane;
};

void klane_add(struct kcopy *c, int32_t node)
{
    struct ksource *s = c->source;
    if (s->is_paused) { // since its leader was asked for
        kcopy_move(c, &s->unplaced);
        return;
    }
    int32_t number = (int32_t)(s->placed++ % LANES);
    struct klane *l = LIST_FIRST(&s->lanes);
    while (l && (l->node != node || l->number != number)) {
        l = LIST_NEXT(l, link);
    }
    if (!l) {
        l = mem_alloc(sizeof(*l));
        *l = (struct klane){.source = s, .node = node, .number = number, .room = ROOM_MIN};
        TAILQ_INIT(&l->due);
        TAILQ_INIT(&l->requested);
        LIST_INSERT_HEAD(&s->lanes, l, link);
    }
    c->lane = l;
    c->is_listed = false;
    kcopy_move(c, &l->due);
}

static void free_lane(struct klane *l)
{
    if (l->delivery) {
        l->delivery->lane = NULL;
    }
    ktask_fini(&l->task);
    buf_fini(&l->in);
    buf_fini(&l->spare);
    LIST_REMOVE(l, link);
    mem_free(l);
}

// ---- appends

static void on_part(struct kappend *a, int32_t index)
{
    struct kcopy *c = ((struct kdelivery *)a)->copies[index];
    int16_t error = a->parts[index].work->error;
    if (c->replica && error) {
        kcopy_on_refused(c, error);
    }
}

static void on_delivered(struct kappend *a)
{
    struct kdelivery *d = (struct kdelivery *)a;
    for (int32_t i = 0; i < a->parts_n; i++) {
        d->copies[i]->appends--;
        if (kcopy_release(d->copies[i])) {
            kstart_follow(d->copies[i]);
        }
    }
    if (d->lane) {
        buf_fini(&d->lane->spare);
        d->lane->spare = d->bytes;
        d->lane->delivery = NULL;
    } else {
        buf_fini(&d->bytes);
    }
    arena_fini(&d->mem);
    mem_free(d);
}

static void deliver(struct klane *l, struct kcopy *c, struct slice batches, bool is_filler,
                    size_t parts_max)
{
    struct kdelivery *d = l->delivery;
    if (!d) {
        d = l->delivery = mem_alloc(sizeof(*d));
        *d = (struct kdelivery){.bytes = l->in, .lane = l};
        l->in = (struct buf){0};
        d->copies = arena_alloc(&d->mem, parts_max * sizeof(struct kcopy *));
        kappend_init(c->replica->rm, &d->append, &d->mem, parts_max);
        d->append.timeout_ms = COMMIT_MS;
        d->append.on_part = on_part;
        d->append.done = on_delivered;
    }
    c->users++;
    c->appends++;
    d->copies[d->append.parts_n] = c;
    kappend_add_mirrored(&d->append, c->replica,
                         is_filler ? arena_copy(&d->mem, batches) : batches);
}

// ---- responses

static void fail(struct klane *l, const char *why)
{
    for (struct kcopy *c; (c = TAILQ_FIRST(&l->requested)) || (c = TAILQ_FIRST(&l->due));) {
        kcopy_retry(c, "%s", why);
    }
}

// Returns the bytes of the records.
static size_t take_records(struct klane *l, const struct fetch_response *r)
{
    size_t bytes = 0, parts_max = 0;
    for (int32_t i = 0; i < r->responses_n; i++) {
        parts_max += (size_t)r->responses[i].partitions_n;
    }
    for (const struct fetch_response_topic *t = r->responses; t < r->responses + r->responses_n;
         t++) {
        const struct ktopic *own = ksource_topic(l->source, t->topic, &l->task.mem);
        for (const struct fetch_response_partition *x = t->partitions;
             x < t->partitions + t->partitions_n; x++) {
            struct kcopy *c = kcopy_find(own, x->partition_index, &l->requested);
            struct buf filler = {0};
            struct slice fresh = c ? kcopy_on_fetched(c, x, &filler) : SLICE_NULL;
            if (fresh.n) {
                deliver(l, c, fresh, filler.n > 0, parts_max);
            }
            bytes += x->records.n;
            l->source->bytes += filler.n ? 0 : (int64_t)fresh.n;
            buf_fini(&filler);
        }
    }
    if (l->delivery) {
        must(kappend_begin(&l->delivery->append));
    }
    return bytes;
}

static void resize(struct klane *l, size_t bytes)
{
    bool is_slow = l->took_ms > SLOW_MS;
    if (is_slow || bytes < l->room / 4) {
        l->room = l->room / 2 > ROOM_MIN ? l->room / 2 : ROOM_MIN;
    } else if (bytes > l->room / 2) {
        size_t room = l->room * (l->took_ms > FAST_MS ? 2 : 8);
        l->room = room < ROOM_MAX ? room : ROOM_MAX;
    }
    if (!bytes) {
        buf_fini(&l->in);
        buf_fini(&l->spare);
    }
}

static void take_response(struct klane *l)
{
    const struct fetch_response *r = l->call->response;
    if (!r) {
        fail(l, l->call->failure.text);
    } else if (r->error_code) {
        fail(l, arena_fmt(&l->task.mem, "the source responds with %s", kerr_name(r->error_code)));
    } else {
        size_t bytes = take_records(l, r);
        if (r->responses_n || !r->throttle_time_ms) { // a quota empties the response
            l->heard_ms = l->source->all->env->wall.ms;
        }
        l->session_id = r->session_id;
        l->session_epoch = r->session_id ? ksession_next_epoch(l->session_epoch) : 0;
        kaccount_owe(l->source->rate.rate > 0 ? &l->source->rate : NULL, l->source->all->env->now,
                     (double)bytes);
        resize(l, bytes);
    }
    l->call = NULL;
    ktask_fini(&l->task);
}

static void on_response(struct ktask *t)
{
    struct klane *l = t->owner;
    l->took_ms = mono_diff_ms(l->source->all->env->now, l->sent);
}

// ---- requests

// The lanes that have a backlog share link.fetch.memory.bytes.
static int64_t share_of(const struct klane *l)
{
    const struct ksource *s;
    const struct klane *other;
    int64_t busy = 0;
    LIST_FOREACH (s, &l->source->all->sources, link) {
        LIST_FOREACH (other, &s->lanes, link) {
            busy += other == l || other->room > ROOM_MIN;
        }
    }
    int64_t bytes = l->source->all->set->link_memory_bytes;
    int64_t most = (int64_t)(l->source->all->loop->budget.memory_limit / MEMORY_SHARE);
    return (most && most < bytes ? most : bytes) / (busy ? busy : 1);
}

static int32_t choose_max_bytes(const struct klane *l)
{
    int64_t share = share_of(l), most = share < (int64_t)l->room ? share : (int64_t)l->room;
    int64_t paced = (int64_t)(l->source->rate.rate / LANES);
    return (int32_t)(paced > 0 && paced < most ? paced : most);
}

static void put_due(struct klane *l, struct fetch_request *q)
{
    int32_t n = 0;
    struct kcopy *c;
    TAILQ_FOREACH (c, &l->due, in_queue) {
        n++;
    }
    struct fetch_request_partition *to = KTASK_ARRAY(&l->task, fetch_request_partition, n);
    q->topics = KTASK_ARRAY(&l->task, fetch_request_topic, n);
    size_t bytes = 0;
    for (const struct ktopic *last = NULL; bytes < REQUEST_BYTES && (c = TAILQ_FIRST(&l->due));
         to++) {
        bytes += ENTRY_BYTES;
        if (c->replica->topic != last) {
            last = c->replica->topic;
            q->topics[q->topics_n].topic = kcopy_source_name(c, &l->task.mem);
            bytes += q->topics[q->topics_n].topic.n;
            q->topics[q->topics_n++].partitions = to;
        }
        q->topics[q->topics_n - 1].partitions_n++;
        to->partition = c->replica->index;
        to->current_leader_epoch = c->leader_epoch;
        to->fetch_offset = khistory_fetch_offset(&c->history);
        to->last_fetched_epoch = c->history.has_last ? c->last_epoch : -1;
        to->partition_max_bytes = q->max_bytes;
        kcopy_move(c, &l->requested);
    }
    l->is_partial = !TAILQ_EMPTY(&l->due);
}

// A request that names all partitions has those first that have waited longest.
static void begin_session(struct klane *l)
{
    for (struct kcopy *c; !l->is_partial && (c = TAILQ_FIRST(&l->due));) {
        kcopy_move(c, &l->requested);
    }
    for (struct kcopy *c; (c = TAILQ_FIRST(&l->requested));) {
        kcopy_move(c, &l->due);
    }
    l->session_epoch = 0;
    l->is_stale = false;
}

// It is not repeated, because the source may have restarted and lost records meanwhile.
static void send_fetch(struct klane *l)
{
    if (l->is_stale || !l->session_epoch) {
        begin_session(l);
    }
    ktask_init(&l->task, l->source->foreign->client, NULL);
    l->task.done = on_response;
    l->task.owner = l;
    struct fetch_request *q = KTASK_NEW(&l->task, fetch_request);
    q->min_bytes = 1;
    q->max_bytes = choose_max_bytes(l);
    q->session_id = l->session_id;
    q->session_epoch = l->session_epoch;
    q->rack_id = SLICE_LIT("");
    put_due(l, q);
    q->max_wait_ms = l->is_partial ? TURN_MS : WAIT_MS;
    l->sent = l->source->all->env->now;
    l->call = ktask_send(&l->task, kto_node(l->node), KAPI_fetch, q);
    l->call->version_min = VERSION_BATCHES;
    l->call->timeout_ms = TIMEOUT_MS;
    l->call->retry_ms = 0;
    l->call->keeps = &l->in;
    if (l->spare.p) {
        buf_fini(&l->in);
        l->in = l->spare;
        l->spare = (struct buf){0};
    }
    if (l->in.cap > 2 * ((size_t)q->max_bytes + ROOM_MIN)) { // its share has shrunk
        buf_fini(&l->in);
    }
}

static bool may_fetch(struct klane *l)
{
    struct ksource *s = l->source;
    if (l->delivery && 2 * (int64_t)choose_max_bytes(l) > share_of(l)) {
        return false;
    }
    int32_t ms = kaccount_wait_ms(s->rate.rate > 0 ? &s->rate : NULL, s->all->env->now, 0, WAIT_MS);
    if (ms) {
        kloop_after(s->all->loop, &s->throttle, ms);
    }
    return !ms;
}

void klanes_run(struct ksource *s)
{
    for (struct klane *l = LIST_FIRST(&s->lanes), *next; l; l = next) {
        next = LIST_NEXT(l, link);
        if (l->call && l->task.is_done && !l->delivery) {
            take_response(l);
        }
        if (TAILQ_EMPTY(&l->due) && TAILQ_EMPTY(&l->requested)) {
            free_lane(l);
        } else if (!l->call && may_fetch(l)) {
            send_fetch(l);
        }
    }
}
