// SPDX-License-Identifier: Apache-2.0
#include "broker/server/txns.h"

#include "broker/base/text.h"
#include "broker/server/partitions.h"
#include "broker/server/server.h"

static void step(struct kbroker *b, struct kcoord_event ev);

// ---- requests

struct asked {
    struct kcoord_request is; // first: what the coordinator gives back
    struct krequest *request; // NULL: it is this broker's own
    void (*done)(struct kbroker *b, void *owner, const void *answer);
    void *owner;
};

static struct asked *asked_by(struct krequest *r)
{
    struct asked *q = arena_zalloc(&r->mem, sizeof(*q));
    q->request = r;
    q->is = (struct kcoord_request){.key = r->head.key, .version = r->head.version, .msg = r->msg};
    return q;
}

static void serve(struct kbroker *b, const struct asked *q)
{
    step(b, (struct kcoord_event){.type = KCOORD_REQUEST, .request = &q->is});
}

void ktxns_ask(struct kbroker *b, int16_t key, int16_t version, const void *msg,
               void (*done)(struct kbroker *b, void *owner, const void *answer), void *owner)
{
    struct asked q = {
        .is = {.key = key, .version = version, .msg = msg}, .done = done, .owner = owner};
    serve(b, &q);
}

void kserve_init_producer_id(struct kbroker *b, struct krequest *r)
{
    const struct init_producer_id_request *q = r->msg;
    if (q->transactional_id.p) {
        serve(b, asked_by(r));
    } else {
        kproducer_ids_serve(b, r);
    }
}

static bool is_there(struct kbroker *b, struct slice topic, int32_t partition)
{
    const struct ktopic *t = ktopics_get(&b->topics, topic);
    return t && !t->is->deleting && partition >= 0 && partition < t->is->partitions_n;
}

// An error for each partition of the topics, from *errors on.
static void refuse_unknown(struct kbroker *b, const struct add_partitions_to_txn_request_topic *t,
                           int32_t n, int16_t **errors)
{
    for (int32_t i = 0; i < n; i++) {
        for (int32_t k = 0; k < t[i].partitions_n; k++) {
            *(*errors)++ = is_there(b, t[i].name, t[i].partitions[k])
                               ? KERR_NONE
                               : KERR_UNKNOWN_TOPIC_OR_PARTITION;
        }
    }
}

static size_t count(const struct add_partitions_to_txn_request_topic *t, int32_t n)
{
    size_t all = 0;
    for (int32_t i = 0; i < n; i++) {
        all += (size_t)t[i].partitions_n;
    }
    return all;
}

void kserve_add_partitions_to_txn(struct kbroker *b, struct krequest *r)
{
    const struct add_partitions_to_txn_request *q = r->msg;
    struct asked *a = asked_by(r);
    size_t n = count(q->v3_and_below_topics, q->v3_and_below_topics_n);
    for (int32_t i = 0; i < q->transactions_n; i++) {
        n += count(q->transactions[i].topics, q->transactions[i].topics_n);
    }
    int16_t *errors = arena_alloc(&r->mem, (n + 1) * sizeof(*errors));
    a->is.refused = errors;
    refuse_unknown(b, q->v3_and_below_topics, q->v3_and_below_topics_n, &errors);
    for (int32_t i = 0; i < q->transactions_n; i++) {
        refuse_unknown(b, q->transactions[i].topics, q->transactions[i].topics_n, &errors);
    }
    serve(b, a);
}

void kserve_add_offsets_to_txn(struct kbroker *b, struct krequest *r)
{
    const struct add_offsets_to_txn_request *q = r->msg;
    struct asked *a = asked_by(r);
    if (!kbroker_coordinator(b, &kgroups_state, q->group_id, &a->is.offsets_partition)) {
        struct add_offsets_to_txn_response *no =
            krequest_make(r, &kmsg_add_offsets_to_txn_response, 1);
        no->error_code = KERR_COORDINATOR_NOT_AVAILABLE; // the producer asks again
        krequest_answer(b, r, no);
        return;
    }
    serve(b, a);
}

#define SERVE(name)                                           \
    void kserve_##name(struct kbroker *b, struct krequest *r) \
    {                                                         \
        serve(b, asked_by(r));                                \
    }
SERVE(end_txn)
SERVE(describe_transactions)
SERVE(list_transactions)

// ---- its partitions

static void on_load(struct kbroker *b, const struct kpartition *p)
{
    step(b, (struct kcoord_event){.type = KCOORD_LOAD,
                                  .partition = p->index,
                                  .partitions = p->topic->is->partitions_n,
                                  .former_hash = kstate_has_former_hash(b, p->topic),
                                  .epoch = p->core.epoch});
}

static void on_records(struct kbroker *b, int32_t partition, struct slice batches)
{
    step(b,
         (struct kcoord_event){.type = KCOORD_RECORDS, .partition = partition, .batches = batches});
}

static void on_loaded(struct kbroker *b, int32_t partition, int16_t error)
{
    step(b, (struct kcoord_event){.type = KCOORD_LOADED, .partition = partition, .error = error});
}

static void on_unload(struct kbroker *b, int32_t partition)
{
    kendings_cancel(b, partition);
    step(b, (struct kcoord_event){.type = KCOORD_UNLOAD, .partition = partition});
}

static void on_written(struct kbroker *b, uint64_t id, int16_t error)
{
    step(b, (struct kcoord_event){.type = KCOORD_WRITTEN, .write = id, .error = error});
}

// A write that times out stays in the log without counting, and librdkafka ends when it then cannot
// abort. So a write outlasts a stalled follower, which leaves the ISR in the end.
static int32_t write_timeout_ms(struct kbroker *b, uint64_t id)
{
    return ktxn_write_timeout_ms(b->txns.coord, id);
}

const struct kstate_user ktxns_state = {.topic = KTXNS_TOPIC,
                                        .loads_committed = true,
                                        .on_load = on_load,
                                        .on_records = on_records,
                                        .on_loaded = on_loaded,
                                        .on_unload = on_unload,
                                        .on_written = on_written,
                                        .write_timeout_ms = write_timeout_ms};

void ktxns_on_marked(struct kbroker *b, uint64_t mark)
{
    step(b, (struct kcoord_event){.type = KCOORD_MARKED, .mark = mark});
}

// ---- the coordinator

static void act(struct kbroker *b, struct kaction *a)
{
    switch (a->type) {
    case KACTION_ANSWER: {
        const struct asked *q = (const struct asked *)a->answer.request;
        if (q->request) {
            krequest_answer(b, q->request, a->answer.msg);
        } else {
            q->done(b, q->owner, a->answer.msg);
        }
        break;
    }
    case KACTION_WRITE:
        kstate_write(b, &ktxns_state, a->write.partition, a->write.id, &a->write.batch);
        break;
    case KACTION_MARK:
        kendings_add(b, a);
        break;
    case KACTION_SAY:
        log_some(&b->env->log, a->say.level, LOG_MANY, a->say.subject, "%s", a->say.text);
        break;
    }
}

static void step(struct kbroker *b, struct kcoord_event ev)
{
    struct kcoord_out out;
    ev.now = b->env->now;
    ev.wall = b->env->wall;
    ev.fresh_id = ev.type == KCOORD_REQUEST ? kproducer_ids_next(b) : -1;
    ktxn_step(b->txns.coord, &ev, &out);
    if (out.took_id) {
        kproducer_ids_take(b);
    }
    for (size_t i = 0; i < out.n; i++) {
        act(b, &out.actions[i]);
    }
    if (out.other_hash) {
        kstate_on_other_hash(b, &ktxns_state);
    }
}

void ktxns_run(struct kbroker *b)
{
    kendings_run(b);
    struct mono at;
    if (ktxn_next(b->txns.coord, &at)) {
        kloop_at(&b->loop, &b->txns.tick, at);
    } else {
        kloop_cancel(&b->loop, &b->txns.tick);
    }
}

void ktxns_on_timer(struct kbroker *b)
{
    step(b, (struct kcoord_event){.type = KCOORD_TICK});
}

void ktxns_init(struct kbroker *b)
{
    struct ktxn_settings s = ktxn_settings_default();
    s.seed = b->env->seed;
    s.timeout_max_ms = (int32_t)b->set->txn_timeout_max_ms;
    s.expiration_ms = b->set->txn_id_expiration_ms;
    b->txns.coord = ktxn_new(&s);
    b->txns.tick.kind = KTIMER_TXNS;
    TAILQ_INIT(&b->txns.endings);
    TAILQ_INIT(&b->txns.due);
}

void ktxns_fini(struct kbroker *b)
{
    must(TAILQ_EMPTY(&b->txns.endings));
    ktxn_free(&b->txns.coord);
}
