// SPDX-License-Identifier: Apache-2.0
//
// DescribeTransactions and ListTransactions.
// Kafka: TransactionCoordinator.handleDescribeTransactions, TransactionStateManager
#include <stdlib.h>

#include "base/regex.h"
#include "broker/coordination/txn/coord.h"

static struct describe_transactions_response_topic *topics_of(struct ktxn_coord *c,
                                                              const struct ktxn *x, int32_t *n)
{
    const struct transaction_log_value_topic *from = ktxn_partitions_by_topic(c, &x->partitions, n);
    struct describe_transactions_response_topic *to =
        kframe_make(&c->frame, &kmsg_describe_transactions_response_topic, *n);
    for (int32_t i = 0; i < *n; i++) {
        to[i] = (struct describe_transactions_response_topic){from[i].topic, from[i].partition_ids,
                                                              from[i].partition_ids_n};
    }
    return to;
}

static void describe(struct ktxn_coord *c, const struct ktxn *x,
                     struct describe_transactions_response_state *to)
{
    to->transaction_state = slice_str(ktxn_state_name(x->meta.state));
    to->transaction_timeout_ms = x->meta.timeout_ms;
    to->transaction_start_time_ms = x->meta.started_ms;
    to->producer_id = x->meta.producer;
    to->producer_epoch = x->meta.epoch;
    to->topics = topics_of(c, x, &to->topics_n);
}

void ktxn_on_describe(struct ktxn_coord *c, const struct kcoord_request *r)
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
    kframe_respond(&c->frame, r, a);
}

// ---- ListTransactions

struct filter {
    unsigned states;    // as bits
    int64_t *producers; // sorted
    size_t producers_n; // 0: all
    int64_t duration_ms;
    struct regex *pattern; // for the whole id; NULL: all
    size_t steps;          // that it has taken
    const char *refusal;   // of the pattern; NULL: none
};

static int compare_ids(const void *a, const void *b)
{
    int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;
    return (x > y) - (x < y);
}

// Returns 0 for an unknown state.
static unsigned state_bit(struct slice name)
{
    for (enum ktxn_state s = KTXN_EMPTY; s <= KTXN_DEAD; s++) {
        if (slice_eq_str(name, ktxn_state_name(s))) {
            return 1U << s;
        }
    }
    return slice_eq_str(name, "PrepareEpochFence") ? 2U << KTXN_DEAD : 0; // only Kafka has it
}

// Also lists the unknown states in the response.
static struct filter filter_of(struct ktxn_coord *c, const struct list_transactions_request *q,
                               struct list_transactions_response *a)
{
    struct filter f = {.states = q->state_filters_n ? 0 : ~0U,
                       .producers_n = (size_t)q->producer_id_filters_n,
                       .duration_ms = q->duration_filter};
    a->unknown_state_filters =
        arena_alloc(&c->frame.mem, (size_t)(q->state_filters_n + 1) * sizeof(struct slice));
    for (int32_t i = 0; i < q->state_filters_n; i++) {
        unsigned bit = state_bit(q->state_filters[i]);
        f.states |= bit;
        if (!bit) {
            a->unknown_state_filters[a->unknown_state_filters_n++] = q->state_filters[i];
        }
    }
    f.producers = arena_alloc(&c->frame.mem, (f.producers_n + 1) * sizeof(*f.producers));
    for (size_t i = 0; i < f.producers_n; i++) {
        f.producers[i] = q->producer_id_filters[i];
    }
    qsort(f.producers, f.producers_n, sizeof(*f.producers), compare_ids);
    if (q->transactional_id_pattern.n) {
        f.pattern = arena_zalloc(&c->frame.mem, sizeof(*f.pattern));
        bool is_valid =
            regex_read(q->transactional_id_pattern, REGEX_RE2, &c->frame.mem, f.pattern);
        f.refusal = is_valid ? NULL : f.pattern->error;
    }
    return f;
}

static bool fits_pattern(struct filter *f, struct slice id)
{
    enum { ID_STEPS_MAX = KLIMIT_TRANSACTION_PATTERN_STEPS / 10 }; // steps also take memory
    enum regex_verdict verdict = regex_test(f->pattern, id, ID_STEPS_MAX, &f->steps);
    if (verdict == REGEX_TOO_COSTLY || f->steps > KLIMIT_TRANSACTION_PATTERN_STEPS) {
        f->refusal = "it takes too long (" KLIMIT_NAME(TRANSACTION_PATTERN_STEPS) ")";
    } else if (verdict == REGEX_BEYOND_ASCII) {
        f->refusal = "it needs the classes or cases of Unicode";
    }
    return verdict == REGEX_MATCH;
}

static bool matches(const struct ktxn_coord *c, const struct ktxn *x, struct filter *f)
{
    return !f->refusal && (f->states & 1U << x->meta.state) &&
           (!f->producers_n || bsearch(&x->meta.producer, f->producers, f->producers_n,
                                       sizeof(*f->producers), compare_ids)) &&
           (f->duration_ms < 0 || c->frame.wall.ms - x->meta.started_ms > f->duration_ms) &&
           (!f->pattern || fits_pattern(f, x->id.name));
}

static void list(struct ktxn_coord *c, const struct list_transactions_request *q,
                 const struct ktxn *x, struct list_transactions_response_state *to)
{
    to->transactional_id = x->id.name;
    to->producer_id = x->meta.producer;
    to->transaction_state = slice_str(ktxn_state_name(x->meta.state));
    if (q->is_of_broker) {
        to->producer_epoch = x->meta.epoch;
        to->topics = topics_of(c, x, &to->topics_n);
    }
}

// The record of an id that is not served may have an open transaction.
static void list_partitions(struct ktxn_coord *c, struct list_transactions_response *a)
{
    const struct ktxn_view *v = &c->set.view;
    a->partitions =
        kframe_make(&c->frame, &kmsg_list_transactions_response_partition, c->frame.parts_n);
    for (int32_t i = 0; i < c->frame.parts_n; i++) {
        if (kframe_state(&c->frame, i) == KFRAME_LOADED && !c->frame.parts[i].refused_n) {
            int32_t epoch = v->leader_epoch ? v->leader_epoch(v->of, i) : 0;
            a->partitions[a->partitions_n++] =
                (struct list_transactions_response_partition){i, epoch};
        }
    }
}

void ktxn_on_list(struct ktxn_coord *c, const struct kcoord_request *r)
{
    const struct list_transactions_request *q = r->msg;
    struct list_transactions_response *a =
        kframe_make(&c->frame, &kmsg_list_transactions_response, 1);
    struct filter filter = filter_of(c, q, a);
    a->transaction_states =
        kframe_make(&c->frame, &kmsg_list_transactions_response_state, (int32_t)c->txns.n);
    for (int32_t i = 0; i < c->frame.parts_n; i++) {
        if (kframe_state(&c->frame, i) == KFRAME_LOADING) {
            a->error_code = KERR_COORDINATOR_LOAD_IN_PROGRESS;
        }
        const struct ktxn *x;
        TAILQ_FOREACH (x, &c->parts[i].txns, link) {
            if (kframe_state(&c->frame, i) == KFRAME_LOADED && matches(c, x, &filter)) {
                list(c, q, x, &a->transaction_states[a->transaction_states_n++]);
            }
        }
    }
    if (!a->error_code && filter.refusal) { // the response has no field for the reason
        kframe_log(&c->frame, LOG_INFO, "the pattern of a ListTransactions request is refused: %s",
                   filter.refusal);
        a->error_code = KERR_INVALID_REGULAR_EXPRESSION;
    }
    if (a->error_code) {
        a->transaction_states_n = a->unknown_state_filters_n = 0;
    } else if (q->is_of_broker) {
        list_partitions(c, a);
    }
    kframe_respond(&c->frame, r, a);
}
