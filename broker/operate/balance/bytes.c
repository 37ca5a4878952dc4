// SPDX-License-Identifier: Apache-2.0
//
// Evens out bytes. A full broker gives a large replica to an empty one and takes a small one back.
// The counts stay as even as they are if both are of one topic, or if each goes to a broker with
// fewer replicas of its topic.
//
// The exact problem is NP-hard, so this is greedy. It begins when two brokers differ by more than
// the tolerance and aims at half of it, so that a little growth does not cause the next plan.
#include <stdlib.h>

#include "base/mem.h"
#include "broker/operate/balance/layout.h"

// An exchange must close the gap by at least this part of the bytes that it copies, and by this
// part of an average replica. Otherwise one huge partition would set all small ones in motion.
enum { WORTH_OF_COPY = 8, WORTH_OF_AVERAGE = 4 };

struct candidate {
    int64_t bytes;
    struct kseat seat;
    int32_t next; // the next larger one of its topic, or -1
};

// How many copies a replica may add on its way there, and one on its way back.
struct price {
    int32_t there, back;
};

struct exchange {
    struct klayout *l;
    struct kseats list; // may have seats that have moved on
    int64_t mean, tolerance, gain_min;
    int32_t full, empty; // the two brokers
    struct candidate *large, *small;
    int32_t large_n, small_n;
    int32_t *smallest; // for each topic: an index of `small`, or -1
    int32_t any;       // the first of `small` that may be exchanged across topics
};

static int by_bytes(const void *x, const void *y)
{
    const struct candidate *a = x, *b = y;
    return a->bytes != b->bytes ? (a->bytes > b->bytes) - (a->bytes < b->bytes)
                                : a->seat.item - b->seat.item;
}

static bool can_go(const struct exchange *x, struct kseat s, int32_t from, int32_t to)
{
    const struct kitem *it = &x->l->items[s.item];
    return it->at[s.index] == from && klayout_may_move(x->l, it, from, to);
}

static bool keeps_spread(const struct exchange *x, struct kseat s, int32_t from, int32_t to)
{
    const int32_t *cells = klayout_cells(x->l, x->l->items[s.item].topic);
    return cells[from] > cells[to];
}

static int32_t gather(struct exchange *x, int32_t from, int32_t to, int32_t cost_max,
                      struct candidate *out)
{
    int32_t n = 0;
    for (int32_t i = x->list.begin[from]; i < x->list.end[from]; i++) {
        struct kseat s = x->list.seats[i];
        const struct kitem *it = &x->l->items[s.item];
        if (can_go(x, s, from, to) && kitem_cost(it, to) - kitem_cost(it, from) <= cost_max) {
            out[n++] = (struct candidate){it->bytes, s, -1};
        }
    }
    x->l->work -= 4 * (x->list.end[from] - x->list.begin[from]) + 32 * (int64_t)n + 1;
    qsort(out, (size_t)n, sizeof(*out), by_bytes);
    return n;
}

// The smallest replica that can go back in exchange for `large`, or NULL.
static const struct candidate *find_small(struct exchange *x, struct kseat large)
{
    int32_t *own = &x->smallest[x->l->items[large.item].topic];
    while (*own >= 0 && !can_go(x, x->small[*own].seat, x->empty, x->full)) {
        *own = x->small[*own].next;
    }
    while (x->any < x->small_n && !(can_go(x, x->small[x->any].seat, x->empty, x->full) &&
                                    keeps_spread(x, x->small[x->any].seat, x->empty, x->full))) {
        x->any++;
    }
    if (x->any < x->small_n && (*own < 0 || x->any < *own) &&
        keeps_spread(x, large, x->full, x->empty)) {
        return &x->small[x->any];
    }
    return *own < 0 ? NULL : &x->small[*own];
}

static bool try_exchange(struct exchange *x, const struct candidate *large)
{
    struct klayout *l = x->l;
    bool goes_alone =
        l->totals[x->full] > l->totals[x->empty] && keeps_spread(x, large->seat, x->full, x->empty);
    const struct candidate *small = goes_alone ? NULL : find_small(x, large->seat);
    int64_t back = small ? small->bytes : 0, shift = large->bytes - back;
    int64_t rest = l->bytes[x->full] - l->bytes[x->empty] - shift;
    int64_t gain = shift < rest ? shift : rest;
    if ((!small && !goes_alone) || gain < x->gain_min ||
        gain < (large->bytes + back) / WORTH_OF_COPY) {
        return false;
    }
    klayout_move(l, &l->items[large->seat.item], large->seat.index, x->empty);
    if (small) {
        klayout_move(l, &l->items[small->seat.item], small->seat.index, x->full);
    }
    return true;
}

static bool even_pair(struct exchange *x, struct price price)
{
    const int64_t *bytes = x->l->bytes;
    bool has_moved = false;
    x->small_n = gather(x, x->empty, x->full, price.back, x->small);
    x->large_n = gather(x, x->full, x->empty, price.there, x->large);
    x->any = 0;
    for (int32_t i = x->small_n - 1; i >= 0; i--) {
        int32_t *head = &x->smallest[x->l->items[x->small[i].seat.item].topic];
        x->small[i].next = *head;
        *head = i;
    }
    for (int32_t i = x->large_n - 1; i >= 0; i--) {
        has_moved |= try_exchange(x, &x->large[i]);
        // Beyond the mean, a broker would have to undo this with a third one.
        if (has_moved && (bytes[x->full] - bytes[x->empty] <= x->tolerance / 2 ||
                          bytes[x->full] <= x->mean || bytes[x->empty] >= x->mean)) {
            break;
        }
    }
    for (int32_t i = 0; i < x->small_n; i++) {
        x->smallest[x->l->items[x->small[i].seat.item].topic] = -1;
    }
    return has_moved;
}

// Tries the pairs of brokers, the most unequal ones first.
static bool even_pairs(struct exchange *x, struct price price)
{
    struct klayout *l = x->l;
    struct candidate *order = mem_alloc((size_t)l->open_n * sizeof(*order));
    for (int32_t i = 0; i < l->open_n; i++) {
        order[i] = (struct candidate){.bytes = l->bytes[l->open[i]], .seat.item = l->open[i]};
    }
    qsort(order, (size_t)l->open_n, sizeof(*order), by_bytes);
    kseats_init(&x->list, l, 0, l->items_n);
    l->work -= 8 * (int64_t)l->items_n;
    bool has_moved = false;
    for (int32_t i = l->open_n - 1; i > 0; i--) {
        for (int32_t k = 0; k < i && l->work > 0; k++) {
            x->full = order[i].seat.item;
            x->empty = order[k].seat.item;
            if (l->bytes[x->full] - l->bytes[x->empty] > x->tolerance) {
                has_moved |= even_pair(x, price);
            }
        }
    }
    kseats_fini(&x->list);
    mem_free(order);
    return has_moved;
}

void klayout_even_bytes(struct klayout *l, int32_t tolerance_percent, int64_t tolerance_bytes)
{
    // Other choices for the copies that the plan has anyway come before further copies.
    static const struct price prices[] = {{1, -1}, {0, 0}, {1, 1}};
    int64_t bytes = 0, seats = 0;
    for (int32_t i = 0; i < l->open_n; i++) {
        bytes += l->bytes[l->open[i]];
        seats += l->totals[l->open[i]];
    }
    if (!bytes) {
        return;
    }
    struct exchange x = {.l = l,
                         .mean = bytes / l->open_n,
                         .gain_min = bytes / seats / WORTH_OF_AVERAGE + 1,
                         .large = mem_alloc((size_t)l->items_n * sizeof(*x.large)),
                         .small = mem_alloc((size_t)l->items_n * sizeof(*x.small)),
                         .smallest = mem_alloc((size_t)l->topics_n * sizeof(*x.smallest))};
    x.tolerance = x.mean / 100 * tolerance_percent;
    x.tolerance = x.tolerance > tolerance_bytes ? x.tolerance : tolerance_bytes;
    memset(x.smallest, 0xff, (size_t)l->topics_n * sizeof(*x.smallest));
    int64_t work = l->work;
    for (size_t i = 0; i < 3; i++) {
        l->work = i < 2 ? work / 4 : work / 2;
        while (even_pairs(&x, prices[i])) {
        }
    }
    mem_free(x.large);
    mem_free(x.small);
    mem_free(x.smallest);
}
