// SPDX-License-Identifier: Apache-2.0
//
// Transactions: the requests of producers go to the transaction coordinator (broker/txn).
#include "broker/admin/admin.h"
#include "broker/api/handlers.h"
#include "broker/coord_runtime/coordinators.h"
#include "broker/metadata/metadata.h"

// For a producer without a transactional id.
static void give_producer_id(struct khandlers *h, struct krequest *r)
{
    const struct init_producer_id_request *q = r->msg;
    struct init_producer_id_response *a = krequest_make(r, &kmsg_init_producer_id_response, 1);
    int64_t id = kproducer_ids_next(h->admin);
    if ((q->producer_id == -1) != (q->producer_epoch == -1)) {
        a->error_code = KERR_INVALID_REQUEST;
        a->producer_epoch = -1;
    } else if (!krequest_may_cluster(r, KACL_IDEMPOTENT_WRITE) &&
               !kauthorize_any_write(h->auth, krequest_principal(r))) {
        a->error_code = KERR_CLUSTER_AUTHORIZATION_FAILED;
    } else if (id < 0) {
        a->error_code = KERR_COORDINATOR_LOAD_IN_PROGRESS; // the client asks again
    } else {
        a->producer_id = id;
        kproducer_ids_take(h->admin);
    }
    krequest_respond(r, a);
}

void kserve_init_producer_id(struct khandlers *h, struct krequest *r)
{
    const struct init_producer_id_request *q = r->msg;
    if (q->transactional_id.p) {
        kcoordinator_serve(&h->coordinators->txns, kcoordinator_call_of(r));
    } else {
        give_producer_id(h, r);
    }
}

static bool is_there(struct khandlers *h, struct slice topic, int32_t partition)
{
    const struct ktopic *t = ktopics_get(&h->meta->topics, topic);
    return t && !t->image->deleting && partition >= 0 && partition < t->image->partitions_n;
}

// An error for each partition of the topics, from *errors on.
static void refuse_unknown(struct khandlers *h, const struct add_partitions_to_txn_request_topic *t,
                           int32_t n, int16_t **errors)
{
    for (int32_t i = 0; i < n; i++) {
        for (int32_t k = 0; k < t[i].partitions_n; k++) {
            *(*errors)++ = is_there(h, t[i].name, t[i].partitions[k])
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

// Only brokers send the versions from 4 on.
enum kaccess kprecheck_add_partitions_to_txn(struct krequest *r)
{
    if (r->head.version < 4) {
        return KACCESS_BY_RULES;
    }
    return krequest_may_cluster(r, KACL_CLUSTER_ACTION) ? KACCESS_GRANTED : KACCESS_DENIED;
}

void kserve_add_partitions_to_txn(struct khandlers *h, struct krequest *r)
{
    const struct add_partitions_to_txn_request *q = r->msg;
    struct kcoordinator_call *a = kcoordinator_call_of(r);
    size_t n = count(q->v3_and_below_topics, q->v3_and_below_topics_n);
    for (int32_t i = 0; i < q->transactions_n; i++) {
        n += count(q->transactions[i].topics, q->transactions[i].topics_n);
    }
    int16_t *errors = arena_alloc(&r->mem, (n + 1) * sizeof(*errors));
    a->request.refused = errors;
    refuse_unknown(h, q->v3_and_below_topics, q->v3_and_below_topics_n, &errors);
    for (int32_t i = 0; i < q->transactions_n; i++) {
        refuse_unknown(h, q->transactions[i].topics, q->transactions[i].topics_n, &errors);
    }
    kcoordinator_serve(&h->coordinators->txns, a);
}

void kserve_add_offsets_to_txn(struct khandlers *h, struct krequest *r)
{
    const struct add_offsets_to_txn_request *q = r->msg;
    struct kcoordinator_call *a = kcoordinator_call_of(r);
    if (!kcoordinator_find(&h->coordinators->groups, q->group_id, &a->request.offsets_partition)) {
        struct add_offsets_to_txn_response *no =
            krequest_make(r, &kmsg_add_offsets_to_txn_response, 1);
        no->error_code = KERR_COORDINATOR_NOT_AVAILABLE; // the producer asks again
        krequest_respond(r, no);
        return;
    }
    kcoordinator_serve(&h->coordinators->txns, a);
}

void kfilter_list_transactions(struct krequest *r, void *response)
{
    struct list_transactions_response *a = response;
    int32_t kept = 0;
    for (int32_t i = 0; i < a->transaction_states_n; i++) {
        if (krequest_may(r, KACL_TRANSACTIONAL_ID, a->transaction_states[i].transactional_id,
                         KACL_DESCRIBE)) {
            a->transaction_states[kept++] = a->transaction_states[i];
        }
    }
    a->transaction_states_n = kept;
}

void kfilter_describe_transactions(struct krequest *r, void *response)
{
    struct describe_transactions_response *a = response;
    for (int32_t i = 0; i < a->transaction_states_n; i++) {
        struct describe_transactions_response_state *s = &a->transaction_states[i];
        int32_t kept = 0;
        for (int32_t k = 0; k < s->topics_n; k++) {
            if (krequest_may(r, KACL_TOPIC, s->topics[k].topic, KACL_DESCRIBE)) {
                s->topics[kept++] = s->topics[k];
            }
        }
        s->topics_n = kept;
    }
}

#define SERVE(name)                                                          \
    void kserve_##name(struct khandlers *h, struct krequest *r)              \
    {                                                                        \
        kcoordinator_serve(&h->coordinators->txns, kcoordinator_call_of(r)); \
    }
SERVE(end_txn)
SERVE(describe_transactions)
SERVE(list_transactions)
