// SPDX-License-Identifier: Apache-2.0
//
// Java: AddPartitionsToTxnManager, ProducerStateManager.maybeCreateVerificationStateEntry.
#include "broker/server/writers.h"

#include "base/mem.h"
#include "broker/server/partitions.h"
#include "broker/server/server.h"

enum { VERSION_VERIFY = 4 }; // of AddPartitionsToTxn

static struct kwriter *find(const struct kwriters *w, int64_t producer_id)
{
    for (size_t i = 0; i < w->n; i++) {
        if (w->v[i].producer_id == producer_id) {
            return &w->v[i];
        }
    }
    return NULL;
}

bool kwriters_may(const struct kwriters *w, int64_t producer_id, int16_t epoch)
{
    const struct kwriter *x = find(w, producer_id);
    return x && x->may && x->epoch == epoch;
}

void kwriters_forget(struct kwriters *w, int64_t producer_id)
{
    struct kwriter *x = find(w, producer_id);
    if (x) {
        *x = w->v[--w->n];
    }
}

void kwriters_clear(struct kwriters *w)
{
    mem_free(w->v);
    *w = (struct kwriters){0};
}

// ---- questions

struct asked {
    struct kpeers_call ask; // first
    struct kquestion *question;
};

static void note_question(struct kbroker *b, struct kquestion *q, struct kquestion_part *part)
{
    struct kpartition *p = kpartition_find(b, part->topic, part->partition, -1, &part->error);
    if (!p) {
        return;
    }
    struct kwriter *x = find(&p->writers, q->producer_id);
    if (x && x->epoch == q->epoch) {
        part->number = x->question;
        return;
    }
    if (!x) {
        mem_grow((void **)&p->writers.v, &p->writers.cap, p->writers.n + 1, sizeof(*x));
        x = &p->writers.v[p->writers.n++];
    }
    part->number = ++b->questions;
    *x = (struct kwriter){q->producer_id, q->epoch, false, part->number};
}

// What a producer is told. Java: ReplicaManager.maybeSendPartitionsToTransactionCoordinator
static int16_t error_of(int16_t error)
{
    switch (error) {
    case KERR_NONE:
    case KERR_INVALID_PRODUCER_ID_MAPPING:
    case KERR_INVALID_TXN_STATE: // of Kafka before 3.8
    case KERR_TRANSACTION_ABORTABLE:
        return error;
    case KERR_PRODUCER_FENCED:
        return KERR_INVALID_PRODUCER_EPOCH;
    default:
        return KERR_NOT_ENOUGH_REPLICAS; // the producer sends it again
    }
}

static void take_part(struct kbroker *b, const struct kquestion *q, struct kquestion_part *part,
                      int16_t error)
{
    int16_t gone;
    struct kpartition *p = kpartition_find(b, part->topic, part->partition, -1, &gone);
    struct kwriter *x = p ? find(&p->writers, q->producer_id) : NULL;
    bool same = x && x->question == part->number;
    part->error = !p ? gone : same || error ? error_of(error) : KERR_NOT_ENOUGH_REPLICAS;
    if (same && !error) {
        x->may = true;
    } else if (same && !x->may) {
        kwriters_forget(&p->writers, q->producer_id);
    }
}

// reeve-broker answers in the order of the request, so the search begins there. Kafka has its own.
static int16_t result_of(const struct add_partitions_to_txn_response_transaction *a,
                         const struct kquestion_part *part, int32_t from)
{
    for (int32_t i = 0; i < a->topic_results_n; i++) {
        const struct add_partitions_to_txn_response_topic *t =
            &a->topic_results[(from + i) % a->topic_results_n];
        int32_t n = slice_eq(t->name, part->topic) ? t->results_by_partition_n : 0;
        for (int32_t k = 0; k < n; k++) {
            if (t->results_by_partition[k].partition_index == part->partition) {
                return t->results_by_partition[k].partition_error_code;
            }
        }
    }
    return KERR_COORDINATOR_NOT_AVAILABLE;
}

static void take_answer(struct kbroker *b, struct kquestion *q,
                        const struct add_partitions_to_txn_response *a)
{
    bool good = a && !a->error_code && a->results_by_transaction_n == 1;
    for (int32_t i = 0; i < q->parts_n; i++) {
        take_part(b, q, &q->parts[i],
                  good ? result_of(a->results_by_transaction, &q->parts[i], i)
                       : KERR_COORDINATOR_NOT_AVAILABLE);
    }
    q->done(b, q);
}

static void on_answer(struct kbroker *b, struct kpeers_call *ask, const void *answer)
{
    struct kquestion *q = ((struct asked *)ask)->question;
    mem_free(ask);
    take_answer(b, q, answer);
}

static void on_own_answer(struct kbroker *b, void *question, const void *answer)
{
    take_answer(b, question, answer);
}

void kquestion_ask(struct kbroker *b, struct kquestion *q)
{
    if (!b->set->txn_verification) {
        for (int32_t i = 0; i < q->parts_n; i++) {
            note_question(b, q, &q->parts[i]);
            take_part(b, q, &q->parts[i], KERR_NONE);
        }
        q->done(b, q);
        return;
    }
    int32_t partition;
    struct arena mem = {0};
    struct add_partitions_to_txn_request_topic *t =
        arena_alloc(&mem, ((size_t)q->parts_n + 1) * sizeof(*t));
    for (int32_t i = 0; i < q->parts_n; i++) {
        note_question(b, q, &q->parts[i]);
        t[i] = (struct add_partitions_to_txn_request_topic){q->parts[i].topic,
                                                            &q->parts[i].partition, 1};
    }
    struct add_partitions_to_txn_request_transaction x = {
        q->transactional_id, q->producer_id, q->epoch, true, t, q->parts_n};
    struct add_partitions_to_txn_request msg = {.transactions = &x, .transactions_n = 1};
    const struct kcluster_broker *to =
        kbroker_coordinator(b, &ktxns_state, q->transactional_id, &partition);
    if (!to) {
        take_answer(b, q, NULL);
    } else if (to->id == b->self.id) {
        ktxns_ask(b, KAPI_add_partitions_to_txn, VERSION_VERIFY, &msg, on_own_answer, q);
    } else {
        struct asked *a = mem_zalloc(sizeof(*a));
        a->ask.done = on_answer;
        a->question = q;
        kpeers_ask(b, to->id, KAPI_add_partitions_to_txn, VERSION_VERIFY, &msg, &a->ask);
    }
    arena_fini(&mem);
}
