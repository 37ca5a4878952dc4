// SPDX-License-Identifier: Apache-2.0
//
// The exact search. A layout is a flow with convex costs, so it is optimal if and only if its
// residual graph has no cycle of negative cost. Bellman-Ford finds such cycles. The edges are:
//
//   cell (topic, a) --> cell (topic, b)             a seat moves within a rack
//   cell (topic, a) --> item --> cell (topic, b)    a seat moves to a rack with fewer of them
//   cell <--> broker                                the topic gains or loses a seat there
//   broker <--> sink                                the broker gains or loses a seat
//
// The first two cost the change in copies, and the others the change in the square of the count,
// with weights that put the aims in their order. A cycle passes an item only once, so its moves
// together keep the rule for racks.
#include "base/mem.h"
#include "base/must.h"
#include "broker/operate/balance/layout.h"

#define TOTAL_WEIGHT ((int64_t)1 << 12)
#define TOPIC_WEIGHT ((int64_t)1 << 36)

enum { SWEEPS_MIN = 4 }; // with less work than that, a search finds nothing

struct node {
    int64_t distance;
    int32_t before; // the node before it on the shortest path, or -1
    int32_t item;   // of a cell that is reached by a move: the item that moves. Otherwise -1
};

// The cheapest seat that an item can give up in one rack.
struct offer {
    int64_t distance;
    int32_t cell;
    const struct kitem *of; // the offer is void for other items
};

// The nodes are the cells, then the items, the brokers and the sink.
struct graph {
    struct klayout *l;
    int32_t first_topic, end_topic, first_item;
    int32_t items_at, brokers_at, sink;
    int64_t total_weight;
    struct node *nodes;
    struct offer *offers; // for each rack
    int32_t *walks;       // for each node: the walk that has reached it
    bool has_changed;
};

static void relax(struct graph *g, int32_t from, int32_t to, int64_t distance, int32_t item)
{
    if (distance < g->nodes[to].distance) {
        g->nodes[to] = (struct node){distance, from, item};
        g->has_changed = true;
    }
}

static void relax_count(struct graph *g, int32_t from, int32_t to, int64_t cost)
{
    relax(g, from, to, g->nodes[from].distance + cost, -1);
}

static void relax_item(struct graph *g, int32_t item, int32_t cells_at)
{
    struct klayout *l = g->l;
    const struct kitem *it = &l->items[item];
    int32_t n, least = INT32_MAX, self = g->items_at + item - g->first_item;
    const int32_t *choices = klayout_choices(l, it, &n);
    klayout_count_racks(l, it, 1);
    for (int32_t i = 0; i < n && least; i++) {
        int32_t seats = l->in_rack[l->rack[choices[i]]];
        least = seats < least && !kbalance_has(it->at, it->at_n, choices[i]) ? seats : least;
    }
    for (int32_t k = it->fixed_n; k < it->at_n; k++) {
        int32_t a = it->at[k];
        struct offer o = {g->nodes[cells_at + a].distance - kitem_cost(it, a), cells_at + a, it};
        struct offer *best = &g->offers[l->rack[a]];
        *best = best->of != it || o.distance < best->distance ? o : *best;
        if (l->in_rack[l->rack[a]] > least) {
            relax(g, o.cell, self, o.distance, -1);
        }
    }
    for (int32_t i = 0; i < n; i++) {
        int32_t b = choices[i], cell = cells_at + b;
        const struct offer *o = &g->offers[l->rack[b]];
        int64_t now = g->nodes[cell].distance;
        bool within = o->of == it && o->distance < now;
        bool across = g->nodes[self].distance < now && l->in_rack[l->rack[b]] == least;
        if ((within || across) && !kbalance_has(it->at, it->at_n, b)) {
            if (within) {
                relax(g, o->cell, cell, o->distance + kitem_cost(it, b), item);
            }
            if (across) {
                relax(g, self, cell, g->nodes[self].distance + kitem_cost(it, b), item);
            }
        }
    }
    for (int32_t k = it->fixed_n; k < it->at_n; k++) {
        g->offers[l->rack[it->at[k]]].of = NULL;
    }
    klayout_count_racks(l, it, -1);
    l->work -= n + 8 * it->at_n;
}

static void sweep(struct graph *g)
{
    struct klayout *l = g->l;
    for (int32_t b = 0; b < l->brokers_n; b++) {
        relax_count(g, g->sink, g->brokers_at + b, -g->total_weight * (2 * l->totals[b] - 1));
    }
    for (int32_t t = g->first_topic; t < g->end_topic; t++) {
        const int32_t *cells = klayout_cells(l, t);
        int32_t at = (t - g->first_topic) * l->brokers_n;
        for (int32_t b = 0; b < l->brokers_n; b++) {
            if (cells[b]) {
                relax_count(g, g->brokers_at + b, at + b, -TOPIC_WEIGHT * (2 * cells[b] - 1));
            }
        }
        for (int32_t i = l->first[t]; i < l->first[t + 1]; i++) {
            if (l->items[i].fixed_n < l->items[i].at_n) {
                relax_item(g, i, at);
            }
        }
        for (int32_t b = 0; b < l->brokers_n; b++) {
            relax_count(g, at + b, g->brokers_at + b, TOPIC_WEIGHT * (2 * cells[b] + 1));
        }
    }
    for (int32_t b = 0; b < l->brokers_n; b++) {
        relax_count(g, g->brokers_at + b, g->sink, g->total_weight * (2 * l->totals[b] + 1));
    }
    l->work -= 3 * (int64_t)g->sink;
}

static void cancel(struct graph *g, int32_t start)
{
    int32_t v = start;
    do {
        const struct node *to = &g->nodes[v];
        if (to->item >= 0) {
            struct kitem *it = &g->l->items[to->item];
            int32_t from = to->before < g->items_at ? to->before : g->nodes[to->before].before;
            int32_t k = it->fixed_n;
            while (it->at[k] != from % g->l->brokers_n) {
                k++;
                must(k < it->at_n);
            }
            klayout_move(g->l, it, k, v % g->l->brokers_n);
        }
        v = to->before;
    } while (v != start);
}

// Each cycle among the shortest paths is negative, and no two have a node in common.
static bool cancel_all(struct graph *g)
{
    bool found = false;
    memset(g->walks, 0, ((size_t)g->sink + 1) * sizeof(*g->walks));
    for (int32_t start = 0; start <= g->sink; start++) {
        int32_t v = start;
        for (; v >= 0 && !g->walks[v]; v = g->nodes[v].before) {
            g->walks[v] = start + 1;
        }
        if (v >= 0 && g->walks[v] == start + 1) {
            cancel(g, v);
            found = true;
        }
    }
    return found;
}

static void search(struct graph *g)
{
    bool is_stale = true;
    do {
        for (int32_t v = 0; v <= g->sink && is_stale; v++) {
            g->nodes[v] = (struct node){0, -1, -1};
        }
        g->has_changed = false;
        sweep(g);
        is_stale = g->has_changed && cancel_all(g);
    } while (g->has_changed && g->l->work > 0);
}

void klayout_cancel_cycles(struct klayout *l, int32_t topic)
{
    // One topic alone ignores the totals, which other topics may even out without copies.
    struct graph g = {.l = l,
                      .first_topic = topic < 0 ? 0 : topic,
                      .end_topic = topic < 0 ? l->topics_n : topic + 1,
                      .total_weight = topic < 0 ? TOTAL_WEIGHT : 0};
    g.first_item = l->first[g.first_topic];
    g.items_at = (g.end_topic - g.first_topic) * l->brokers_n;
    g.brokers_at = g.items_at + l->first[g.end_topic] - g.first_item;
    g.sink = g.brokers_at + l->brokers_n;
    if (l->work < 3 * (int64_t)g.sink * SWEEPS_MIN) {
        return;
    }
    g.nodes = mem_alloc(((size_t)g.sink + 1) * sizeof(*g.nodes));
    g.walks = mem_alloc(((size_t)g.sink + 1) * sizeof(*g.walks));
    g.offers = mem_zalloc((size_t)l->brokers_n * sizeof(*g.offers));
    search(&g);
    mem_free(g.nodes);
    mem_free(g.walks);
    mem_free(g.offers);
}
