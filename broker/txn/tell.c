// SPDX-License-Identifier: Apache-2.0
//
// DescribeTransactions and ListTransactions.
// Java: TransactionCoordinator.handleDescribeTransactions, TransactionStateManager
#include "broker/txn/coord.h"

static void describe(struct ktxn_coord *c, const struct ktxn *x,
                     struct describe_transactions_response_state *to)
{
    struct ktxn_places s = ktxn_places_of(c, x, 0);
    int32_t n;
    const struct transaction_log_value_topic *topics = ktxn_places_topics(c, &s, &n);
    to->transaction_state = slice_str(ktxn_state_name(x->is.state));
    to->transaction_timeout_ms = x->is.timeout_ms;
    to->transaction_start_time_ms = x->is.started_ms;
    to->producer_id = x->is.producer;
    to->producer_epoch = x->is.epoch;
    to->topics = kframe_make(&c->frame, &kmsg_describe_transactions_response_topic, n);
    to->topics_n = n;
    for (int32_t i = 0; i < n; i++) {
        to->topics[i] = (struct describe_transactions_response_topic){
            topics[i].topic, topics[i].partition_ids, topics[i].partition_ids_n};
    }
}

void ktxn_on_describe(struct ktxn_coord *c, const struct ktxn_request *r)
{
    const struct describe_transactions_request *q = r->msg;
    int32_t n = q->transactional_ids_n;
    struct describe_transactions_response *a =
        kframe_make(&c->frame, &kmsg_describe_transactions_response, 1);
    a->transaction_states = kframe_make(&c->frame, &kmsg_describe_transactions_response_state, n);
    a->transaction_states_n = n;
    for (int32_t i = 0; i < n; i++) {
        struct describe_transactions_response_state *to = &a->transaction_states[i];
        to->transactional_id = q->transactional_ids[i];
        to->error_code = ktxn_status(c, to->transactional_id);
        const struct ktxn *x = to->error_code ? NULL : ktxn_find(c, to->transactional_id);
        if (x) {
            describe(c, x, to);
        } else if (!to->error_code) {
            to->error_code = KERR_TRANSACTIONAL_ID_NOT_FOUND;
        }
    }
    kframe_answer(&c->frame, r, a);
}

// ---- ListTransactions

static bool has_state(const struct list_transactions_request *q, const char *name)
{
    bool found = !q->state_filters_n; // no filter
    for (int32_t i = 0; i < q->state_filters_n && !found; i++) {
        found = slice_eq_str(q->state_filters[i], name);
    }
    return found;
}

static bool has_producer(const struct list_transactions_request *q, int64_t id)
{
    bool found = !q->producer_id_filters_n;
    for (int32_t i = 0; i < q->producer_id_filters_n && !found; i++) {
        found = q->producer_id_filters[i] == id;
    }
    return found;
}

static bool is_state(struct slice name)
{
    bool found = slice_eq_str(name, "PrepareEpochFence"); // Kafka has it in memory only
    for (enum ktxn_state s = KTXN_EMPTY; s <= KTXN_DEAD && !found; s++) {
        found = slice_eq_str(name, ktxn_state_name(s));
    }
    return found;
}

static bool is_wanted(const struct ktxn_coord *c, const struct ktxn *x,
                      const struct list_transactions_request *q)
{
    return has_state(q, ktxn_state_name(x->is.state)) && has_producer(q, x->is.producer) &&
           (q->duration_filter < 0 || c->frame.wall.ms - x->is.started_ms > q->duration_filter);
}

void ktxn_on_list(struct ktxn_coord *c, const struct ktxn_request *r)
{
    const struct list_transactions_request *q = r->msg;
    struct list_transactions_response *a =
        kframe_make(&c->frame, &kmsg_list_transactions_response, 1);
    a->unknown_state_filters =
        arena_alloc(&c->frame.mem, (size_t)(q->state_filters_n + 1) * sizeof(struct slice));
    for (int32_t i = 0; i < q->state_filters_n; i++) {
        if (!is_state(q->state_filters[i])) {
            a->unknown_state_filters[a->unknown_state_filters_n++] = q->state_filters[i];
        }
    }
    a->transaction_states =
        kframe_make(&c->frame, &kmsg_list_transactions_response_state, (int32_t)c->txns.n);
    for (int32_t i = 0; i < c->frame.parts_n; i++) {
        if (kframe_state(&c->frame, i) == KFRAME_LOADING) {
            a->error_code = KERR_COORDINATOR_LOAD_IN_PROGRESS;
        }
        const struct ktxn *x;
        TAILQ_FOREACH (x, &c->parts[i].txns, link) {
            if (kframe_state(&c->frame, i) == KFRAME_HERE && is_wanted(c, x, q)) {
                a->transaction_states[a->transaction_states_n++] =
                    (struct list_transactions_response_state){
                        x->id.name, x->is.producer, slice_str(ktxn_state_name(x->is.state))};
            }
        }
    }
    if (a->error_code) {
        a->transaction_states_n = a->unknown_state_filters_n = 0;
    }
    kframe_answer(&c->frame, r, a);
}
