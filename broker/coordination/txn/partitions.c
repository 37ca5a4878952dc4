// SPDX-License-Identifier: Apache-2.0
//
// The set of partitions that belong to a transaction.
#include <stdlib.h>

#include "base/mem.h"
#include "base/must.h"
#include "broker/coordination/txn/coord.h"

static int compare(const void *a, const void *b)
{
    const struct ktxn_partition *x = a, *y = b;
    int order = kname_compare(x->topic, y->topic);
    return order ? order : (x->partition > y->partition) - (x->partition < y->partition);
}

void ktxn_partitions_read(struct ktxn_coord *c, struct ktxn *x)
{
    mem_free(x->partitions.at);
    x->partitions = (struct ktxn_partitions){0};
    if (x->meta.state != KTXN_ONGOING && !ktxn_is_ending(x)) {
        return;
    }
    struct transaction_log_value v = {0};
    size_t n = 0;
    must(ktxn_decode(c, x->meta.record, &v)); // this broker has encoded or decoded it before
    for (int32_t i = 0; i < v.transaction_partitions_n; i++) {
        n += (size_t)v.transaction_partitions[i].partition_ids_n;
    }
    x->partitions.at = mem_alloc((n + 1) * sizeof(*x->partitions.at));
    for (int32_t i = 0; i < v.transaction_partitions_n; i++) {
        const struct transaction_log_value_topic *t = &v.transaction_partitions[i];
        for (int32_t k = 0; k < t->partition_ids_n; k++) {
            x->partitions.at[x->partitions.n++] =
                (struct ktxn_partition){t->topic, t->partition_ids[k]};
        }
    }
    ktxn_partitions_sort(&x->partitions); // Kafka's records are in no order
}

struct ktxn_partitions ktxn_partitions_copy(struct ktxn_coord *c, const struct ktxn_partitions *s,
                                            int32_t more)
{
    struct ktxn_partitions to = {
        arena_alloc(&c->frame.mem, (size_t)(s->n + more + 1) * sizeof(*s->at)), s->n};
    for (int32_t i = 0; i < s->n; i++) {
        to.at[i] = s->at[i];
    }
    return to;
}

void ktxn_partitions_sort(struct ktxn_partitions *s)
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

bool ktxn_partitions_have(const struct ktxn_partitions *s, struct slice topic, int32_t partition)
{
    struct ktxn_partition x = {topic, partition};
    return s->n && bsearch(&x, s->at, (size_t)s->n, sizeof(x), compare) != NULL;
}

struct transaction_log_value_topic *ktxn_partitions_by_topic(struct ktxn_coord *c,
                                                             const struct ktxn_partitions *s,
                                                             int32_t *n)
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
