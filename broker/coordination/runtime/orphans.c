// SPDX-License-Identifier: Apache-2.0
//
// The steps of a search, from the bottom of this file to its top:
//
//   begin    lists the open transactions of the logs
//   ask      sends their producer ids to all coordinators, because a log has no transactional ids
//   abort    writes the markers, if each partition of __transaction_state has answered
//
// A coordinator stores a partition before its leader takes records, and forgets it only after the
// marker is committed. So a transaction is hanging if it is open before and after an answer that
// lacks it. The log checks the latter when it writes the marker.
#include "broker/coordination/runtime/orphans.h"

#include <stdlib.h>

#include "base/mem.h"
#include "broker/coordination/runtime/coordinators.h"
#include "broker/metadata/brokers.h"
#include "broker/metadata/links.h"
#include "broker/metadata/rules.h"
#include "broker/replication/replica/append.h"
#include "broker/replication/replica/manager.h"

enum { PAUSE_MIN_MS = 100, PAUSE_MAX_MS = 1000 };

struct open_txn {
    struct plog_producer_info producer;
    struct slice topic;
    int32_t partition, leader_epoch;
    bool is_known;
};

struct log_name {
    struct slice topic;
    int32_t partition, leader_epoch;
};

struct korphan_search {
    struct kstore_task task; // first
    struct kcoordinators *rt;
    struct arena mem;
    struct open_txn *txns; // sorted by producer id, from the questions on
    size_t txns_n, txns_cap;
    int32_t *epochs; // in which the partitions of __transaction_state have answered; -1: not
    int32_t epochs_n;
    int32_t calls; // in flight
    struct kappend append;
};

static const struct kcluster_topic *state_topic(const struct kcoordinators *rt)
{
    const struct ktopic *t = ktopics_get(&rt->meta->topics, SLICE_LIT(KTXNS_TOPIC));
    return t && !t->image->deleting ? t->image : NULL;
}

static void finish(struct korphan_search *s)
{
    s->rt->orphans.search = NULL;
    arena_fini(&s->mem);
    mem_free(s->txns);
    mem_free(s);
}

static void repeat(struct korphan_search *s)
{
    s->rt->orphans.is_due = true;
}

// ---- markers

static void on_aborted(struct kappend *a)
{
    struct korphan_search *s = a->owner;
    for (int32_t i = 0; i < a->parts_n; i++) {
        const struct open_txn *x = &s->txns[i];
        if (a->parts[i].error) {
            repeat(s);
            continue;
        }
        log_some(&s->rt->env->log, LOG_WARN, LOG_MANY, 0,
                 "%.*s-%d: the transaction of producer %lld from offset %lld on is aborted, "
                 "because no coordinator knows it after a crash or an undelete",
                 SLICE_ARG(x->topic), x->partition, (long long)x->producer.id,
                 (long long)x->producer.txn_start);
    }
    finish(s);
}

// After a lossy election, a running replica outside of the ISR may be about to claim a longer log,
// which has the transaction. It gets the time of the first few searches for that.
static bool may_be_claimed(const struct kcoordinators *rt, const struct kcluster_partition *p)
{
    bool may = false;
    for (int32_t i = 0; i < p->replicas_n && p->lossy_epoch > 0; i++) {
        may |= kbrokers_find(rt->meta, p->replicas[i]) &&
               !kcluster_ids_have(p->isr, p->isr_n, p->replicas[i]);
    }
    return may && rt->orphans.pause_ms < PAUSE_MAX_MS;
}

// The longer log may have the transaction's own marker.
static bool would_end_claim(const struct kcoordinators *rt, const struct kreplica *p)
{
    return kcondition_may_have_lost(p, plog_epochs_at(&p->epochs, p->log.state.end - 1)) &&
           may_be_claimed(rt, &p->topic->image->partitions[p->index]);
}

// A coordinator in an earlier epoch has been replaced, and may lack a transaction that is alive.
static bool have_all_answered(const struct korphan_search *s)
{
    const struct kcluster_topic *t = state_topic(s->rt);
    bool have = t && t->partitions_n == s->epochs_n;
    for (int32_t i = 0; have && i < s->epochs_n; i++) {
        have = s->epochs[i] >= 0 && s->epochs[i] >= t->partitions[i].leader_epoch &&
               !may_be_claimed(s->rt, &t->partitions[i]);
    }
    return have;
}

static void abort_unknown(struct korphan_search *s)
{
    struct kreplicas *rm = s->rt->replicas;
    if (!have_all_answered(s) || kloop_is_stopping(s->rt->loop)) {
        repeat(s);
        finish(s);
        return;
    }
    kappend_init(rm, &s->append, &s->mem, s->txns_n);
    s->append.timeout_ms = KAPPEND_MARKERS_TIMEOUT_MS;
    s->append.done = on_aborted;
    s->append.owner = s;
    for (size_t i = 0; i < s->txns_n; i++) {
        int16_t error;
        struct open_txn *x = &s->txns[s->append.parts_n]; // so it has the index of its part
        *x = s->txns[i];
        const struct kreplica *log =
            kreplica_find(rm, x->topic, x->partition, x->leader_epoch, &error);
        if (x->is_known || !log) {
            continue;
        }
        if (would_end_claim(s->rt, log)) {
            repeat(s);
            continue;
        }
        const struct plog_producer_info *p = &x->producer;
        struct plog_txn marker = {.producer_id = p->id,
                                  .producer_epoch = p->epoch,
                                  .coordinator_epoch =
                                      p->coordinator_epoch > 0 ? p->coordinator_epoch : 0,
                                  .only_if = p};
        kappend_add_marker(&s->append, x->topic, x->partition, &marker);
    }
    if (!kappend_begin(&s->append)) {
        on_aborted(&s->append);
    }
}

// ---- questions

static int compare_txns(const void *a, const void *b)
{
    const struct open_txn *x = a, *y = b;
    if (x->producer.id != y->producer.id) {
        return x->producer.id > y->producer.id ? 1 : -1;
    }
    int order = kname_compare(x->topic, y->topic);
    return order ? order : (x->partition > y->partition) - (x->partition < y->partition);
}

// The log may refuse the marker of a transaction that is ending, so that case is looked at again.
static void take_state(struct korphan_search *s,
                       const struct list_transactions_response_state *from)
{
    bool is_ending = !slice_eq_str(from->transaction_state, "Ongoing");
    for (int32_t i = 0; i < from->topics_n; i++) {
        for (int32_t k = 0; k < from->topics[i].partitions_n; k++) {
            struct open_txn key = {.producer.id = from->producer_id,
                                   .topic = from->topics[i].topic,
                                   .partition = from->topics[i].partitions[k]};
            struct open_txn *x = bsearch(&key, s->txns, s->txns_n, sizeof(key), compare_txns);
            if (x && is_ending) {
                x->is_known = true;
                repeat(s);
            } else if (x) {
                x->is_known |= x->producer.epoch == from->producer_epoch;
            }
        }
    }
}

static void take_response(struct korphan_search *s, const struct list_transactions_response *a)
{
    for (int32_t i = 0; a && !a->error_code && i < a->transaction_states_n; i++) {
        take_state(s, &a->transaction_states[i]);
    }
    for (int32_t i = 0; a && !a->error_code && i < a->partitions_n; i++) {
        const struct list_transactions_response_partition *p = &a->partitions[i];
        if (p->partition_index >= 0 && p->partition_index < s->epochs_n &&
            p->leader_epoch > s->epochs[p->partition_index]) {
            s->epochs[p->partition_index] = p->leader_epoch;
        }
    }
}

static void on_response(struct kpeers_call *call, const void *response)
{
    struct korphan_search *s = call->owner;
    take_response(s, response);
    if (--s->calls == 0) {
        abort_unknown(s);
    }
}

static const void *request_of(struct arena *mem, const struct korphan_search *s)
{
    struct list_transactions_request *q = kmsg_make(mem, &kmsg_list_transactions_request, 1);
    int64_t *ids = arena_alloc(mem, s->txns_n * sizeof(*ids));
    for (size_t i = 0; i < s->txns_n; i++) {
        if (i == 0 || s->txns[i].producer.id != s->txns[i - 1].producer.id) {
            ids[q->producer_id_filters_n++] = s->txns[i].producer.id;
        }
    }
    q->producer_id_filters = ids;
    q->is_of_broker = true;
    return q;
}

static const void *make_request(struct arena *mem, struct kpeers_call *const *calls, int32_t n)
{
    must(n == 1);
    return request_of(mem, calls[0]->owner);
}

static void ask_broker(struct korphan_search *s, int32_t id)
{
    static const struct kpeers_shared kind = {KPEERS_ORPHANS, KAPI_list_transactions, 0, 0,
                                              make_request};
    struct kcoordinators *rt = s->rt;
    if (id == rt->meta->self.id) {
        struct kcoordinator_call call = {
            .request = {.key = KAPI_list_transactions, .msg = request_of(&s->mem, s)}};
        const void *response = kcoordinator_begin(&rt->txns, &call);
        must(response);
        take_response(s, response);
        return;
    }
    struct kpeers_call *call = arena_alloc(&s->mem, sizeof(*call));
    *call = (struct kpeers_call){.done = on_response, .owner = s};
    s->calls++;
    kpeers_share(rt->peers, id, &kind, call);
}

static void ask(struct kstore_task *task)
{
    struct korphan_search *s = (struct korphan_search *)task;
    const struct kcluster_topic *t = state_topic(s->rt);
    if (!t || !s->txns_n || kloop_is_stopping(s->rt->loop)) {
        finish(s);
        return;
    }
    qsort(s->txns, s->txns_n, sizeof(*s->txns), compare_txns);
    s->epochs_n = t->partitions_n;
    s->epochs = arena_alloc(&s->mem, (size_t)t->partitions_n * sizeof(*s->epochs));
    int32_t *leaders = arena_alloc(&s->mem, (size_t)t->partitions_n * sizeof(*leaders)), n = 0;
    for (int32_t i = 0; i < t->partitions_n; i++) {
        int32_t id = t->partitions[i].leader;
        s->epochs[i] = -1;
        if (id >= 0 && !kcluster_ids_have(leaders, n, id)) {
            leaders[n++] = id;
        }
    }
    for (int32_t i = 0; i < n; i++) {
        ask_broker(s, leaders[i]);
    }
    if (!s->calls) {
        abort_unknown(s);
    }
}

// ---- the logs

static void on_listed(struct kstore_task *task, struct kwork *w)
{
    struct korphan_search *s = (struct korphan_search *)task;
    const struct log_name *log = w->item;
    for (size_t i = 0; i < w->producers.n; i++) {
        if (w->producers.v[i].txn_start >= 0) {
            mem_grow((void **)&s->txns, &s->txns_cap, s->txns_n + 1, sizeof(*s->txns));
            s->txns[s->txns_n++] = (struct open_txn){w->producers.v[i], log->topic, log->partition,
                                                     log->leader_epoch, false};
        }
    }
    mem_free(w->producers.v);
}

static bool may_have_lost_state(const struct kcoordinators *rt)
{
    const struct kcluster_topic *t = state_topic(rt);
    bool may = t && !krules_of(rt->meta)->marks_lossy_epochs;
    for (int32_t i = 0; t && i < t->partitions_n; i++) {
        may |= t->partitions[i].lossy_epoch > 0;
    }
    return may;
}

// The controller marks no loss of a single replica. A mirror's transactions are the source's.
static bool may_have_orphans(const struct kreplica *p, bool lacks_state)
{
    if (p->state != KREPLICA_OPEN || p->core.role != KPART_LEADER || p->log.state.open_txn < 0 ||
        kmirror_writer(p->rm->meta, p->topic).p) {
        return false;
    }
    bool has_crashed = p->topic->image->partitions[p->index].before_start &&
                       !plog_dir_was_clean(p->rm->store->dirs[p->log.dir]);
    return lacks_state || kcondition_may_have_lost(p, 0) ||
           (p->core.replicas_n == 1 && has_crashed);
}

static void begin(void *owner)
{
    struct kcoordinators *rt = owner;
    bool lacks_state = may_have_lost_state(rt);
    size_t n = 0;
    struct kreplica *p;
    rt->orphans.is_due = false;
    TAILQ_FOREACH (p, &rt->replicas->all, link) {
        n += may_have_orphans(p, lacks_state);
    }
    if (!n || kloop_is_stopping(rt->loop)) {
        return;
    }
    struct korphan_search *s = rt->orphans.search = mem_zalloc(sizeof(*s));
    s->rt = rt;
    s->task = (struct kstore_task){.op = KSTORE_LIST_PRODUCERS,
                                   .work = arena_alloc(&s->mem, n * sizeof(struct kwork)),
                                   .on_work = on_listed,
                                   .done = ask};
    TAILQ_FOREACH (p, &rt->replicas->all, link) {
        if (may_have_orphans(p, lacks_state)) {
            struct log_name *log = arena_alloc(&s->mem, sizeof(*log));
            *log = (struct log_name){arena_copy(&s->mem, p->topic->image->name), p->index,
                                     p->core.epoch};
            s->task.work[s->task.work_n++] = (struct kwork){.log = &p->log, .item = log};
        }
    }
    kstore_put(rt->store, &s->task);
}

// ---- events

void korphans_init(struct kcoordinators *rt)
{
    ktimer_init(&rt->orphans.timer, begin, rt);
}

void korphans_on_coordinators(struct kcoordinators *rt)
{
    rt->orphans.is_due = true;
    rt->orphans.pause_ms = PAUSE_MIN_MS;
}

void korphans_run(struct kcoordinators *rt)
{
    struct korphans *o = &rt->orphans;
    if (o->leads != rt->replicas->leads) {
        o->leads = rt->replicas->leads;
        korphans_on_coordinators(rt);
    }
    if (o->is_due && !o->search && !o->timer.place && !kloop_is_stopping(rt->loop)) {
        kloop_after(rt->loop, &o->timer, o->pause_ms);
        o->pause_ms = 2 * o->pause_ms < PAUSE_MAX_MS ? 2 * o->pause_ms : PAUSE_MAX_MS;
    }
}
