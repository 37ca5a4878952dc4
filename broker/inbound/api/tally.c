// SPDX-License-Identifier: Apache-2.0
#include "broker/inbound/api/tally.h"

#include <stdlib.h>

#include "base/mem.h"
#include "broker/limits.h"

enum { SLOTS = 2 * KLIMIT_TRAFFIC_ROWS };
_Static_assert(KLIMIT_TRAFFIC_ROWS < UINT16_MAX, "a slot has the position of a row");

void ktally_fini(struct ktally *t)
{
    for (size_t i = 0; i < t->n; i++) {
        mem_free(t->rows[i]);
    }
    mem_free((void *)t->rows);
    mem_free(t->slots);
    *t = (struct ktally){0};
}

// The slot of the row with these names, or else the free one for it.
static uint16_t *slot_of(const struct ktally *t, uint64_t hash, const struct traffic_row *x)
{
    for (size_t i = hash % SLOTS;; i = (i + 1) % SLOTS) {
        const struct ktally_row *r = t->slots[i] ? t->rows[t->slots[i] - 1] : NULL;
        if (!r || (r->hash == hash && ktraffic_row_is_same(&r->row, x))) {
            return &t->slots[i];
        }
    }
}

static int by_rank(const void *x, const void *y)
{
    const struct ktally_row *const *a = x, *const *b = y;
    return ((*a)->rank < (*b)->rank) - ((*a)->rank > (*b)->rank);
}

static void drop_half(struct ktally *t)
{
    qsort((void *)t->rows, t->n, sizeof(*t->rows), by_rank);
    t->dropped_rank = t->rows[KLIMIT_TRAFFIC_ROWS / 2]->rank;
    while (t->n > KLIMIT_TRAFFIC_ROWS / 2) {
        mem_free(t->rows[--t->n]);
    }
    memset(t->slots, 0, SLOTS * sizeof(*t->slots));
    for (size_t i = 0; i < t->n; i++) {
        *slot_of(t, t->rows[i]->hash, &t->rows[i]->row) = (uint16_t)(i + 1);
    }
}

static struct slice keep(uint8_t **at, struct slice name)
{
    struct slice copy = {memcpy(*at, name.p, name.n), name.n};
    *at += name.n;
    return copy;
}

static struct ktally_row *new_row(const struct ktally *t, uint64_t hash,
                                  const struct traffic_row *x)
{
    struct ktally_row *r = mem_alloc(sizeof(*r) + x->topic.n + x->user.n + x->client_id.n);
    *r = (struct ktally_row){.hash = hash, .rank = t->dropped_rank};
    uint8_t *at = r->names;
    r->row.topic = keep(&at, x->topic);
    r->row.user = keep(&at, x->user);
    r->row.client_id = keep(&at, x->client_id);
    return r;
}

void ktally_add(struct ktally *t, uint64_t hash, const struct traffic_row *x)
{
    if (!t->rows) {
        t->rows = mem_alloc(KLIMIT_TRAFFIC_ROWS * sizeof(*t->rows));
        t->slots = mem_zalloc(SLOTS * sizeof(*t->slots));
    }
    uint16_t *slot = slot_of(t, hash, x);
    if (!*slot && t->n == KLIMIT_TRAFFIC_ROWS) {
        drop_half(t);
        slot = slot_of(t, hash, x);
    }
    if (!*slot) {
        t->rows[t->n++] = new_row(t, hash, x);
        *slot = (uint16_t)t->n;
    }
    struct ktally_row *r = t->rows[*slot - 1];
    ktraffic_row_add(&r->row, x);
    r->rank += ktraffic_row_weight(x);
}
