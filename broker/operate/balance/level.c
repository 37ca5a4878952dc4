// SPDX-License-Identifier: Apache-2.0
//
// The greedy search: the fullest broker gives a seat to the emptiest one that can take it, until no
// two differ by more than one. It levels either one topic, or the totals with moves that leave
// each topic as even as it is.
#include "base/mem.h"
#include "broker/operate/balance/layout.h"

enum { SAMPLE = 24 }; // seats that are compared for one move

struct level {
    struct klayout *l;
    const int32_t *counts; // the cells of the topic, or the totals
    struct kseats list;    // a seat that has moved is not in it
    int32_t *cursor;       // where the next search in a broker's list begins
    bool **failed;         // failed[a][b]: a has no seat for b. Rows are made on demand
    bool *is_spent;        // the broker has nothing more to give
};

// Positive if a is fuller than b.
static int64_t compare(const struct level *v, int32_t a, int32_t b)
{
    int64_t d = v->counts[a] - v->counts[b];
    d = d ? d : v->l->totals[a] - v->l->totals[b];
    return d ? d : v->l->bytes[a] - v->l->bytes[b];
}

static int32_t find_giver(const struct level *v)
{
    int32_t best = -1;
    for (int32_t a = 0; a < v->l->brokers_n; a++) {
        if (!v->is_spent[a] && v->list.end[a] > v->list.begin[a] &&
            (best < 0 || compare(v, a, best) > 0)) {
            best = a;
        }
    }
    return best;
}

static int32_t find_taker(const struct level *v, int32_t a)
{
    int32_t best = -1;
    for (int32_t i = 0; i < v->l->open_n; i++) {
        int32_t b = v->l->open[i];
        if (v->counts[b] + 1 < v->counts[a] && !(v->failed[a] && v->failed[a][b]) &&
            (best < 0 || compare(v, b, best) < 0)) {
            best = b;
        }
    }
    return best;
}

// Returns a place in the list, or -1. It prefers a seat that adds no copy, and then the size with
// which the two brokers get equal bytes when they get equal counts.
static int32_t find_seat(struct level *v, int32_t a, int32_t b)
{
    struct klayout *l = v->l;
    int64_t gap = l->totals[a] - l->totals[b];
    int64_t ideal = (l->bytes[a] - l->bytes[b]) / (gap > 0 ? gap : 1), best_miss = 0;
    int32_t n = v->list.end[a] - v->list.begin[a], best = -1, best_cost = 0;
    for (int32_t i = 0, left = SAMPLE; i < n && left; i++, left -= best >= 0) {
        v->cursor[a] = v->cursor[a] + 1 < n ? v->cursor[a] + 1 : 0;
        int32_t place = v->list.begin[a] + v->cursor[a];
        const struct kitem *it = &l->items[v->list.seats[place].item];
        const int32_t *cells = klayout_cells(l, it->topic);
        l->work--;
        if (!klayout_may_move(l, it, a, b) || cells[a] <= cells[b]) {
            continue;
        }
        int32_t cost = kitem_cost(it, b) - kitem_cost(it, a);
        int64_t miss = it->bytes > ideal ? it->bytes - ideal : ideal - it->bytes;
        if (best < 0 || cost < best_cost || (cost == best_cost && miss < best_miss)) {
            best = place;
            best_cost = cost;
            best_miss = miss;
        }
    }
    return best;
}

static bool run(struct level *v)
{
    bool has_moved = false;
    for (int32_t a; (a = find_giver(v)) >= 0;) {
        int32_t b = find_taker(v, a), place = b < 0 ? -1 : find_seat(v, a, b);
        if (b < 0) {
            v->is_spent[a] = true;
        } else if (place < 0) {
            v->failed[a] = v->failed[a] ? v->failed[a] : mem_zalloc((size_t)v->l->brokers_n);
            v->failed[a][b] = true;
        } else {
            struct kseat s = v->list.seats[place];
            v->list.seats[place] = v->list.seats[--v->list.end[a]];
            klayout_move(v->l, &v->l->items[s.item], s.index, b);
            has_moved = true;
        }
    }
    return has_moved;
}

void klayout_level(struct klayout *l, int32_t topic)
{
    size_t n = (size_t)l->brokers_n;
    for (bool again = true; again;) {
        struct level v = {.l = l,
                          .counts = topic < 0 ? l->totals : klayout_cells(l, topic),
                          .cursor = mem_zalloc(n * sizeof(*v.cursor)),
                          .failed = mem_zalloc(n * sizeof(*v.failed)),
                          .is_spent = mem_zalloc(n)};
        int32_t first = topic < 0 ? 0 : l->first[topic];
        int32_t end = topic < 0 ? l->items_n : l->first[topic + 1];
        kseats_init(&v.list, l, first, end);
        l->work -= end - first;
        again = run(&v) && l->work > 0;
        kseats_fini(&v.list);
        for (size_t a = 0; a < n; a++) {
            mem_free(v.failed[a]);
        }
        mem_free((void *)v.failed);
        mem_free(v.cursor);
        mem_free(v.is_spent);
    }
}
