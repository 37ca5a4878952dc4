// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "base/must.h"
#include "broker/txn/coord.h"

static int compare(const void *a, const void *b)
{
    const struct ktxn_place *x = a, *y = b;
    size_t n = x->topic.n < y->topic.n ? x->topic.n : y->topic.n;
    int by_name = n ? memcmp(x->topic.p, y->topic.p, n) : 0;
    return by_name ? by_name
           : x->topic.n != y->topic.n
               ? (x->topic.n > y->topic.n) - (x->topic.n < y->topic.n)
               : (x->partition > y->partition) - (x->partition < y->partition);
}

struct ktxn_places ktxn_places_of(struct ktxn_coord *c, const struct ktxn *x, int32_t more)
{
    struct transaction_log_value v = {0};
    int32_t n = 0;
    if (x->is.record.p) {
        must(ktxn_decode(c, x->is.record, &v)); // it was written here, or read before
    }
    for (int32_t i = 0; i < v.transaction_partitions_n; i++) {
        n += v.transaction_partitions[i].partition_ids_n;
    }
    struct ktxn_places s = {arena_alloc(&c->frame.mem, (size_t)(n + more + 1) * sizeof(*s.at)), 0};
    for (int32_t i = 0; i < v.transaction_partitions_n; i++) {
        const struct transaction_log_value_topic *t = &v.transaction_partitions[i];
        for (int32_t k = 0; k < t->partition_ids_n; k++) {
            s.at[s.n++] = (struct ktxn_place){t->topic, t->partition_ids[k]};
        }
    }
    ktxn_places_sort(&s); // Kafka's records are in no order
    return s;
}

void ktxn_places_sort(struct ktxn_places *s)
{
    int32_t n = 0;
    qsort(s->at, (size_t)s->n, sizeof(*s->at), compare);
    for (int32_t i = 0; i < s->n; i++) {
        if (!n || compare(&s->at[n - 1], &s->at[i])) {
            s->at[n++] = s->at[i];
        }
    }
    s->n = n;
}

bool ktxn_places_have(const struct ktxn_places *s, struct slice topic, int32_t partition)
{
    struct ktxn_place x = {topic, partition};
    return bsearch(&x, s->at, (size_t)s->n, sizeof(x), compare) != NULL;
}

struct transaction_log_value_topic *ktxn_places_topics(struct ktxn_coord *c,
                                                       const struct ktxn_places *s, int32_t *n)
{
    struct transaction_log_value_topic *t =
        arena_alloc(&c->frame.mem, (size_t)(s->n + 1) * sizeof(*t));
    int32_t *ids = arena_alloc(&c->frame.mem, (size_t)(s->n + 1) * sizeof(*ids));
    *n = 0;
    for (int32_t i = 0; i < s->n; i++) {
        if (!i || !slice_eq(s->at[i].topic, s->at[i - 1].topic)) {
            t[(*n)++] = (struct transaction_log_value_topic){s->at[i].topic, &ids[i], 0};
        }
        ids[i] = s->at[i].partition;
        t[*n - 1].partition_ids_n++;
    }
    return t;
}
