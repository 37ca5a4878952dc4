// SPDX-License-Identifier: Apache-2.0
#include "broker/coord_runtime/marker_sender.h"

#include <stdlib.h>

#include "base/mem.h"
#include "broker/coord_runtime/coordinators.h"
#include "broker/metadata/metadata.h"
#include "broker/replica/append.h"
#include "broker/replica/manager.h"

enum {
    AGAIN_MS = 100,
    // News of topics comes one by one, so a new coordinator may not know a young topic yet. Without
    // its marker the transaction would stay open there for ever.
    UNKNOWN_TOPIC_MS = 10000,
    // Instead of a leader.
    DELETED = -2,
    UNKNOWN = -3
};

struct place {
    struct slice topic;
    int32_t partition;
    bool done;
    bool asked; // in this round
};

struct kmarker_send {
    TAILQ_ENTRY(kmarker_send) link, due_link;
    struct kcoordinators *rt;
    struct arena mem;
    uint64_t mark;
    int32_t partition; // of __transaction_state
    struct plog_txn txn;
    struct place *places;
    int32_t places_n;
    int32_t left; // leaders without an answer
    bool due, cancelled;
    struct ktimer again;
    struct mono deleted_from; // from then on an unknown partition counts as deleted
};

// The places of one leader.
struct share {
    struct kpeers_call ask; // first
    struct kappend append;  // if this broker is the leader
    struct arena mem;
    struct kmarker_send *of;
    struct place **places;
    int32_t n;
};

static int by_name(const void *a, const void *b)
{
    const struct place *x = a, *y = b;
    int order = kname_compare(x->topic, y->topic);
    return order ? order : (x->partition > y->partition) - (x->partition < y->partition);
}

static void mark_due(struct kcoordinators *rt, struct kmarker_send *e)
{
    e->due = true;
    TAILQ_INSERT_TAIL(&rt->marker_sender.due, e, due_link);
    kloop_after(rt->loop, &rt->next_round, 0);
}

static void clear_due(struct kcoordinators *rt, struct kmarker_send *e)
{
    if (e->due) {
        e->due = false;
        TAILQ_REMOVE(&rt->marker_sender.due, e, due_link);
    }
}

static void on_timer(void *owner)
{
    struct kmarker_send *e = owner;
    mark_due(e->rt, e);
}

void kmarker_sender_add(struct kcoordinators *rt, const struct kaction *a)
{
    struct kmarker_send *e = mem_zalloc(sizeof(*e));
    e->mark = a->mark.id;
    e->partition = a->mark.partition;
    e->txn = (struct plog_txn){a->mark.producer_id, a->mark.producer_epoch,
                               a->mark.coordinator_epoch, a->mark.commit};
    int32_t all = 0;
    for (int32_t i = 0; i < a->mark.topics_n; i++) {
        all += a->mark.topics[i].partition_ids_n;
    }
    e->places = arena_zalloc(&e->mem, (size_t)all * sizeof(*e->places));
    for (int32_t i = 0; i < a->mark.topics_n; i++) {
        const struct transaction_log_value_topic *t = &a->mark.topics[i];
        struct slice topic = arena_copy(&e->mem, t->topic);
        for (int32_t k = 0; k < t->partition_ids_n; k++) {
            e->places[e->places_n++] =
                (struct place){.topic = topic, .partition = t->partition_ids[k]};
        }
    }
    qsort(e->places, (size_t)all, sizeof(*e->places), by_name);
    e->deleted_from = mono_add_ms(rt->env->now, a->mark.inherited ? UNKNOWN_TOPIC_MS : 0);
    mark_due(rt, e);
    e->rt = rt;
    ktimer_init(&e->again, on_timer, e);
    TAILQ_INSERT_TAIL(&rt->marker_sender.all, e, link);
}

static void drop(struct kcoordinators *rt, struct kmarker_send *e)
{
    clear_due(rt, e);
    kloop_cancel(rt->loop, &e->again);
    TAILQ_REMOVE(&rt->marker_sender.all, e, link);
    arena_fini(&e->mem);
    mem_free(e);
}

void kmarker_sender_cancel(struct kcoordinators *rt, int32_t partition)
{
    struct kmarker_send *e, *next;
    for (e = TAILQ_FIRST(&rt->marker_sender.all); e; e = next) {
        next = TAILQ_NEXT(e, link);
        e->cancelled |= e->partition == partition;
        if (e->cancelled && !e->left) {
            drop(rt, e);
        }
    }
}

// ---- answers

// Whoever has written with a higher epoch has ended this transaction before.
static void take(struct place *p, int16_t error)
{
    p->done = !error || error == KERR_INVALID_PRODUCER_EPOCH;
}

static void end_share(struct kcoordinators *rt, struct share *s)
{
    struct kmarker_send *e = s->of;
    arena_fini(&s->mem);
    mem_free(s);
    if (--e->left) {
        return;
    }
    if (e->cancelled) {
        drop(rt, e);
        return;
    }
    for (int32_t i = 0; i < e->places_n; i++) {
        if (!e->places[i].done) {
            kloop_after(rt->loop, &e->again, AGAIN_MS);
            return;
        }
    }
    mark_due(rt, e); // the end of the round tells the coordinator
}

static void on_written(struct kappend *m)
{
    struct share *s = m->owner;
    struct kcoordinators *rt = s->of->rt;
    for (int32_t i = 0; i < s->n; i++) {
        take(s->places[i], m->parts[i].error);
    }
    end_share(rt, s);
}

// Kafka answers in an order of its own.
static void on_answer(struct kpeers_call *ask, const void *answer)
{
    struct kcoordinators *rt = ask->owner;
    struct share *s = (struct share *)ask;
    const struct write_txn_markers_response *a = answer;
    const struct write_txn_markers_response_marker *m = NULL;
    for (int32_t i = 0; a && i < a->markers_n; i++) {
        m = a->markers[i].producer_id == s->of->txn.producer_id ? &a->markers[i] : m;
    }
    for (int32_t i = 0; m && i < m->topics_n; i++) {
        for (int32_t k = 0; k < m->topics[i].partitions_n; k++) {
            const struct write_txn_markers_response_partition *is = &m->topics[i].partitions[k];
            struct place key = {.topic = m->topics[i].name, .partition = is->partition_index};
            struct place *p =
                bsearch(&key, s->of->places, (size_t)s->of->places_n, sizeof(key), by_name);
            if (p) {
                take(p, is->error_code);
            }
        }
    }
    end_share(rt, s);
}

// ---- requests

static void write_here(struct kcoordinators *rt, struct share *s)
{
    struct kappend *m = &s->append;
    kappend_init(rt->replicas, m, &s->mem, (size_t)s->n);
    m->timeout_ms = KAPPEND_MARKERS_TIMEOUT_MS;
    m->done = on_written;
    m->owner = s;
    for (int32_t i = 0; i < s->n; i++) {
        kappend_add_marker(m, s->places[i]->topic, s->places[i]->partition, &s->of->txn);
    }
    if (!kappend_begin(m)) {
        on_written(m);
    }
}

static const void *make_request(struct arena *mem, struct kpeers_call *const *calls, int32_t n)
{
    struct write_txn_markers_request *q = arena_zalloc(mem, sizeof(*q));
    q->markers = arena_alloc(mem, (size_t)n * sizeof(*q->markers));
    q->markers_n = n;
    for (int32_t i = 0; i < n; i++) {
        const struct share *s = (const struct share *)calls[i];
        const struct plog_txn *txn = &s->of->txn;
        struct write_txn_markers_request_topic *t = arena_alloc(mem, (size_t)s->n * sizeof(*t));
        for (int32_t k = 0; k < s->n; k++) {
            t[k] = (struct write_txn_markers_request_topic){s->places[k]->topic,
                                                            &s->places[k]->partition, 1};
        }
        q->markers[i] = (struct write_txn_markers_request_marker){
            txn->producer_id, txn->producer_epoch, txn->commit, t, s->n, txn->coordinator_epoch};
    }
    return q;
}

static void send_to(struct kcoordinators *rt, int32_t leader, struct share *s)
{
    static const struct kpeers_shared markers = {KPEERS_MARKERS, KAPI_write_txn_markers, 0, 1,
                                                 make_request};
    s->ask = (struct kpeers_call){.subject = (uint64_t)s->of->txn.producer_id,
                                  .partitions = s->n,
                                  .done = on_answer,
                                  .owner = rt};
    kpeers_share(rt->peers, leader, &markers, &s->ask);
}

// -1: it has none at present.
static int32_t leader_of(const struct kcoordinators *rt, const struct place *p)
{
    const struct ktopic *t = ktopics_get(&rt->meta->topics, p->topic);
    if (!t || p->partition >= t->image->partitions_n) {
        return UNKNOWN;
    }
    return t->image->deleting ? DELETED : t->image->partitions[p->partition].leader;
}

// The places of the leader of e->places[first], as many as fit into a request.
static void ask_leader(struct kcoordinators *rt, struct kmarker_send *e, int32_t first,
                       int32_t leader)
{
    struct share *s = mem_zalloc(sizeof(*s));
    s->of = e;
    s->places = arena_alloc(&s->mem, (size_t)(e->places_n - first) * sizeof(struct place *));
    for (int32_t i = first; i < e->places_n && s->n < KPEERS_PARTITIONS_MAX; i++) {
        struct place *p = &e->places[i];
        if (!p->done && !p->asked && leader_of(rt, p) == leader) {
            p->asked = true;
            s->places[s->n++] = p;
        }
    }
    e->left++;
    if (leader == rt->meta->self.id) {
        write_here(rt, s);
    } else {
        send_to(rt, leader, s);
    }
}

static void run(struct kcoordinators *rt, struct kmarker_send *e)
{
    bool all = true, knows_all = rt->meta->ready && rt->env->now.ns >= e->deleted_from.ns;
    int16_t error;
    clear_due(rt, e);
    // This broker may have missed an epoch in which another one has written markers.
    const struct kreplica *own =
        kreplica_find(rt->replicas, SLICE_LIT(KTXNS_TOPIC), e->partition, -1, &error);
    e->txn.coordinator_epoch = own ? own->core.epoch : e->txn.coordinator_epoch;
    for (int32_t i = 0; i < e->places_n; i++) {
        e->places[i].asked = false;
    }
    e->left++; // it stays until all leaders are asked
    for (int32_t i = 0; i < e->places_n; i++) {
        struct place *p = &e->places[i];
        int32_t leader = p->done || p->asked ? -1 : leader_of(rt, p);
        p->done |= leader == DELETED || (leader == UNKNOWN && knows_all);
        if (leader >= 0) {
            ask_leader(rt, e, i, leader);
        }
        all &= p->done;
    }
    e->left--;
    if (all) {
        uint64_t mark = e->mark;
        drop(rt, e);
        kcoordinator_step(&rt->txns, (struct kcoord_event){.type = KCOORD_MARKED, .mark = mark});
    } else if (!e->left) {
        kloop_after(rt->loop, &e->again, AGAIN_MS);
    }
}

void kmarker_sender_run(struct kcoordinators *rt)
{
    while (!TAILQ_EMPTY(&rt->marker_sender.due)) {
        run(rt, TAILQ_FIRST(&rt->marker_sender.due));
    }
}
