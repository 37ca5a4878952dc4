// SPDX-License-Identifier: Apache-2.0
//
// Kafka: ProducerStateManager.maybeCreateVerificationStateEntry.
#include "broker/replication/replica/txn_guard.h"

#include <string.h>

#include "base/mem.h"

// Returns the index at which the producer is, or belongs.
static size_t position(const struct ktxn_guards *w, int64_t producer_id)
{
    size_t low = 0, high = w->n;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (w->v[middle].producer_id < producer_id) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

struct ktxn_guard *ktxn_guards_find(const struct ktxn_guards *w, int64_t producer_id)
{
    size_t i = position(w, producer_id);
    return i < w->n && w->v[i].producer_id == producer_id ? &w->v[i] : NULL;
}

struct ktxn_guard *ktxn_guards_insert(struct ktxn_guards *w, int64_t producer_id)
{
    size_t i = position(w, producer_id);
    mem_grow((void **)&w->v, &w->cap, w->n + 1, sizeof(*w->v));
    memmove(w->v + i + 1, w->v + i, (w->n++ - i) * sizeof(*w->v));
    return &w->v[i];
}

bool ktxn_guards_allow(const struct ktxn_guards *w, int64_t producer_id, int16_t epoch)
{
    const struct ktxn_guard *x = ktxn_guards_find(w, producer_id);
    return x && x->is_verified && x->epoch == epoch;
}

void ktxn_guards_forget(struct ktxn_guards *w, int64_t producer_id)
{
    struct ktxn_guard *x = ktxn_guards_find(w, producer_id);
    if (x) {
        w->n--;
        memmove(x, x + 1, (size_t)(w->v + w->n - x) * sizeof(*x));
    }
}

void ktxn_guards_clear(struct ktxn_guards *w)
{
    mem_free(w->v);
    *w = (struct ktxn_guards){0};
}
