// SPDX-License-Identifier: Apache-2.0
//
// The requests that are only passed to the transaction coordinator (broker/coordination/txn):
// AddPartitionsToTxn, AddOffsetsToTxn, EndTxn, DescribeTransactions and ListTransactions.
#include "broker/coordination/runtime/coordinators.h"
#include "broker/inbound/api/handlers.h"
#include "broker/inbound/net/conn.h"

// Writes an error code for each partition of the topics to *errors, and advances that pointer.
static void refuse_unknown(struct khandlers *h, const struct add_partitions_to_txn_request_topic *t,
                           int32_t n, int16_t **errors)
{
    for (int32_t i = 0; i < n; i++) {
        for (int32_t k = 0; k < t[i].partitions_n; k++) {
            const struct ktopic *topic = ktopic_with_partition(h, t[i].name, t[i].partitions[k]);
            *(*errors)++ =
                topic && !topic->image->deleting ? KERR_NONE : KERR_UNKNOWN_TOPIC_OR_PARTITION;
        }
    }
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
    struct kcoordinator_call *call = kcoordinator_call_of(r);
    int32_t n = KLIST_TOTAL(q->v3_and_below_topics, partitions);
    for (int32_t i = 0; i < q->transactions_n; i++) {
        n += KLIST_TOTAL(q->transactions[i].topics, partitions);
    }
    int16_t *errors = arena_alloc(&r->mem, (size_t)(n + 1) * sizeof(*errors));
    call->request.refused = errors;
    refuse_unknown(h, q->v3_and_below_topics, q->v3_and_below_topics_n, &errors);
    for (int32_t i = 0; i < q->transactions_n; i++) {
        refuse_unknown(h, q->transactions[i].topics, q->transactions[i].topics_n, &errors);
    }
    kcoordinator_serve(&h->coordinators->txns, call);
}

void kserve_add_offsets_to_txn(struct khandlers *h, struct krequest *r)
{
    const struct add_offsets_to_txn_request *q = r->msg;
    struct kcoordinator_call *call = kcoordinator_call_of(r);
    if (!kcoordinator_find(&h->coordinators->groups, q->group_id,
                           &call->request.offsets_partition)) {
        struct add_offsets_to_txn_response *refusal =
            krequest_make(r, &kmsg_add_offsets_to_txn_response, 1);
        refusal->error_code = KERR_COORDINATOR_NOT_AVAILABLE; // the producer retries
        krequest_respond(r, refusal);
        return;
    }
    kcoordinator_serve(&h->coordinators->txns, call);
}

void kfilter_list_transactions(struct krequest *r, void *response)
{
    const struct list_transactions_request *q = r->msg;
    struct list_transactions_response *out = response;
    if (q->is_of_broker) { // a list with omissions would make it abort transactions
        if (!krequest_may_cluster(r, KACL_CLUSTER_ACTION)) {
            out->error_code = KERR_CLUSTER_AUTHORIZATION_FAILED;
            out->transaction_states_n = out->partitions_n = 0;
        }
        return;
    }
    int32_t kept = 0;
    for (int32_t i = 0; i < out->transaction_states_n; i++) {
        if (krequest_may(r, KACL_TRANSACTIONAL_ID, out->transaction_states[i].transactional_id,
                         KACL_DESCRIBE)) {
            out->transaction_states[kept++] = out->transaction_states[i];
        }
    }
    out->transaction_states_n = kept;
}

void kfilter_describe_transactions(struct krequest *r, void *response)
{
    struct describe_transactions_response *out = response;
    for (int32_t i = 0; i < out->transaction_states_n; i++) {
        struct describe_transactions_response_state *s = &out->transaction_states[i];
        int32_t kept = 0;
        for (int32_t k = 0; k < s->topics_n; k++) {
            if (krequest_may(r, KACL_TOPIC, s->topics[k].topic, KACL_DESCRIBE)) {
                s->topics[kept++] = s->topics[k];
            }
        }
        s->topics_n = kept;
    }
}

void kserve_end_txn(struct khandlers *h, struct krequest *r)
{
    r->conn->of_transactions = true;
    kcoordinator_serve(&h->coordinators->txns, kcoordinator_call_of(r));
}

#define SERVE(name)                                                          \
    void kserve_##name(struct khandlers *h, struct krequest *r)              \
    {                                                                        \
        kcoordinator_serve(&h->coordinators->txns, kcoordinator_call_of(r)); \
    }
SERVE(describe_transactions)
SERVE(list_transactions)
