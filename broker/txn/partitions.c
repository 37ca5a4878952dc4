// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "base/mem.h"
#include "base/must.h"
#include "broker/txn/coord.h"

static int compare(const void *a, const void *b)
{
    const struct ktxn_place *x = a, *y = b;
    int order = kname_compare(x->topic, y->topic);
    return order ? order : (x->partition > y->partition) - (x->partition < y->partition);
}

void ktxn_places_read(struct ktxn_coord *c, struct ktxn *x)
{
    mem_free(x->places.at);
    x->places = (struct ktxn_places){0};
    if (x->is.state != KTXN_ONGOING && !ktxn_is_ending(x)) {
        return;
    }
    struct transaction_log_value v = {0};
    size_t n = 0;
    must(ktxn_decode(c, x->is.record, &v)); // it was written here, or read before
    for (int32_t i = 0; i < v.transaction_partitions_n; i++) {
        n += (size_t)v.transaction_partitions[i].partition_ids_n;
    }
    x->places.at = mem_alloc((n + 1) * sizeof(*x->places.at));
    for (int32_t i = 0; i < v.transaction_partitions_n; i++) {
        const struct transaction_log_value_topic *t = &v.transaction_partitions[i];
        for (int32_t k = 0; k < t->partition_ids_n; k++) {
            x->places.at[x->places.n++] = (struct ktxn_place){t->topic, t->partition_ids[k]};
        }
    }
    ktxn_places_sort(&x->places); // Kafka's records are in no order
}

struct ktxn_places ktxn_places_copy(struct ktxn_coord *c, const struct ktxn_places *s, int32_t more)
{
    struct ktxn_places to = {arena_alloc(&c->frame.mem, (size_t)(s->n + more + 1) * sizeof(*s->at)),
                             s->n};
    for (int32_t i = 0; i < s->n; i++) {
        to.at[i] = s->at[i];
    }
    return to;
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
    return s->n && bsearch(&x, s->at, (size_t)s->n, sizeof(x), compare) != NULL;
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
