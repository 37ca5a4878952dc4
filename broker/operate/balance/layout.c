// SPDX-License-Identifier: Apache-2.0
//
// The counts of a layout, the rule for racks, and the first broker of each seat.
#include "broker/operate/balance/layout.h"

#include "base/mem.h"
#include "base/must.h"

static void count(struct klayout *l, const struct kitem *it, int32_t broker, int32_t step)
{
    if (broker >= 0) {
        klayout_cells(l, it->topic)[broker] += step;
        l->totals[broker] += step;
        l->bytes[broker] += step * it->bytes;
    }
}

void klayout_init(struct klayout *l)
{
    size_t brokers = (size_t)l->brokers_n + 1, topics = (size_t)l->topics_n + 1;
    l->first = mem_zalloc(topics * sizeof(*l->first));
    l->cells = mem_zalloc(topics * brokers * sizeof(*l->cells));
    l->totals = mem_zalloc(brokers * sizeof(*l->totals));
    l->bytes = mem_zalloc(brokers * sizeof(*l->bytes));
    l->in_rack = mem_zalloc(brokers * sizeof(*l->in_rack));
    for (int32_t i = 0; i < l->items_n; i++) {
        const struct kitem *it = &l->items[i];
        l->first[it->topic + 1] = i + 1;
        for (int32_t k = 0; k < it->at_n; k++) {
            count(l, it, it->at[k], 1);
        }
    }
}

void klayout_fini(struct klayout *l)
{
    mem_free(l->first);
    mem_free(l->cells);
    mem_free(l->totals);
    mem_free(l->bytes);
    mem_free(l->in_rack);
}

void klayout_move(struct klayout *l, struct kitem *it, int32_t index, int32_t to)
{
    must(index >= it->fixed_n);
    count(l, it, it->at[index], -1);
    it->at[index] = to;
    count(l, it, to, 1);
}

bool klayout_may_move(const struct klayout *l, const struct kitem *it, int32_t from, int32_t to)
{
    if (it->among ? !kbalance_has(it->among, it->among_n, to) : !l->is_open[to]) {
        return false;
    }
    int32_t surplus = 0;
    for (int32_t k = 0; k < it->at_n; k++) {
        if (it->at[k] == to) {
            return false;
        }
        int32_t rack = l->rack[it->at[k]];
        surplus += (rack == l->rack[from]) - (rack == l->rack[to]);
    }
    return surplus > 0 || l->rack[from] == l->rack[to];
}

void klayout_count_racks(struct klayout *l, const struct kitem *it, int32_t step)
{
    for (int32_t k = 0; k < it->at_n; k++) {
        if (it->at[k] >= 0) {
            l->in_rack[l->rack[it->at[k]]] += step;
        }
    }
}

// ---- the first broker of each seat

// Compares two brokers for an item whose racks are counted. Negative: a is the emptier one.
static int64_t compare(const struct klayout *l, const struct kitem *it, int32_t a, int32_t b)
{
    const int32_t *cells = klayout_cells(l, it->topic);
    int64_t d = l->in_rack[l->rack[a]] - l->in_rack[l->rack[b]];
    d = d ? d : cells[a] - cells[b];
    d = d ? d : l->totals[a] - l->totals[b];
    d = d ? d : kitem_cost(it, a) - kitem_cost(it, b);
    return d ? d : l->bytes[a] - l->bytes[b];
}

static int32_t emptiest(const struct klayout *l, const struct kitem *it)
{
    int32_t n, best = -1;
    const int32_t *choices = klayout_choices(l, it, &n);
    for (int32_t i = 0; i < n; i++) {
        int32_t b = choices[i];
        if ((best < 0 || compare(l, it, b, best) < 0) && !kbalance_has(it->at, it->at_n, b)) {
            best = b;
        }
    }
    return best;
}

// Makes one move that seats the item or improves its racks. False: there is none.
static bool improve(struct klayout *l, struct kitem *it)
{
    int32_t worst = it->fixed_n, to = -1;
    klayout_count_racks(l, it, 1);
    for (int32_t k = worst + 1; k < it->at_n && it->at[worst] >= 0; k++) {
        if (it->at[k] < 0 || compare(l, it, it->at[k], it->at[worst]) > 0) {
            worst = k;
        }
    }
    if (it->at[worst] < 0) {
        to = emptiest(l, it);
        must(to >= 0);
    } else if (l->in_rack[l->rack[it->at[worst]]] > 1) {
        to = emptiest(l, it);
        if (to >= 0 && l->in_rack[l->rack[to]] + 1 >= l->in_rack[l->rack[it->at[worst]]]) {
            to = -1;
        }
    }
    klayout_count_racks(l, it, -1);
    if (to >= 0) {
        klayout_move(l, it, worst, to);
    }
    return to >= 0;
}

void klayout_seat(struct klayout *l)
{
    for (struct kitem *it = l->items; it < l->items + l->items_n; it++) {
        while (it->fixed_n < it->at_n && improve(l, it)) {
        }
    }
}

// ---- seats by broker

void kseats_init(struct kseats *s, const struct klayout *l, int32_t first_item, int32_t end_item)
{
    s->begin = mem_zalloc(2 * ((size_t)l->brokers_n + 1) * sizeof(*s->begin));
    s->end = s->begin + l->brokers_n + 1;
    for (int32_t i = first_item; i < end_item; i++) {
        for (int32_t k = l->items[i].fixed_n; k < l->items[i].at_n; k++) {
            s->begin[l->items[i].at[k] + 1]++;
        }
    }
    for (int32_t b = 0; b < l->brokers_n; b++) {
        s->begin[b + 1] += s->begin[b];
        s->end[b] = s->begin[b];
    }
    s->seats = mem_alloc(((size_t)s->begin[l->brokers_n] + 1) * sizeof(*s->seats));
    for (int32_t i = first_item; i < end_item; i++) {
        for (int32_t k = l->items[i].fixed_n; k < l->items[i].at_n; k++) {
            s->seats[s->end[l->items[i].at[k]]++] = (struct kseat){i, k};
        }
    }
}

void kseats_fini(struct kseats *s)
{
    mem_free(s->seats);
    mem_free(s->begin);
}
