// SPDX-License-Identifier: Apache-2.0
//
// The planner's working state. Each partition is an item with seats, and each seat is at a broker.
// The seats are first the replicas, and then, in a second layout, the one preferred leader. So the
// same search evens out both.
//
// Invariant: once it is seated, an item is spread over the racks as evenly as it can be. A seat may
// then move within its rack, or to a rack that has fewer seats of the item.
#pragma once

#include "broker/operate/balance/balance.h"

struct kitem {
    int32_t *at;          // the broker of each seat; -1: none yet
    const int32_t *from;  // a seat at one of these brokers costs nothing
    const int32_t *among; // the brokers that it may use; NULL: the open ones
    int32_t at_n, from_n, among_n;
    int32_t fixed_n; // so many of the first seats cannot move
    int32_t topic;
    int64_t bytes;
};

struct kseat {
    int32_t item, index;
};

struct klayout {
    struct kitem *items;
    int32_t items_n, topics_n, brokers_n;
    int32_t *first;      // of each topic its first item, and items_n at the end
    const int32_t *rack; // of each broker. Without racks each broker is its own
    const int32_t *open; // the brokers that take seats
    int32_t open_n;
    const bool *is_open;
    int32_t *cells;   // the seats of each topic at each broker
    int32_t *totals;  // the seats at each broker
    int64_t *bytes;   // at each broker
    int32_t *in_rack; // scratch space for each rack; zero between calls
    int64_t work;     // what a search may still do, in seats and brokers that it looks at
};

// The movable seats of some items, by broker: those of b are seats[begin[b]] to seats[end[b] - 1].
struct kseats {
    struct kseat *seats;
    int32_t *begin, *end;
};

static inline int32_t *klayout_cells(const struct klayout *l, int32_t topic)
{
    return l->cells + (size_t)topic * (size_t)l->brokers_n;
}

static inline bool kbalance_has(const int32_t *brokers, int32_t n, int32_t broker)
{
    for (int32_t i = 0; i < n; i++) {
        if (brokers[i] == broker) {
            return true;
        }
    }
    return false;
}

// 1 if a seat at this broker is a change.
static inline int32_t kitem_cost(const struct kitem *it, int32_t broker)
{
    return !kbalance_has(it->from, it->from_n, broker);
}

// The brokers that an item may use.
static inline const int32_t *klayout_choices(const struct klayout *l, const struct kitem *it,
                                             int32_t *n)
{
    *n = it->among ? it->among_n : l->open_n;
    return it->among ? it->among : l->open;
}

// Counts the seats of the items, which the caller has set along with the brokers and racks.
void klayout_init(struct klayout *l);
void klayout_fini(struct klayout *l);
// `to` may be -1.
void klayout_move(struct klayout *l, struct kitem *it, int32_t index, int32_t to);
bool klayout_may_move(const struct klayout *l, const struct kitem *it, int32_t from, int32_t to);
// Adds `step` to in_rack for each seat of the item.
void klayout_count_racks(struct klayout *l, const struct kitem *it, int32_t step);
// Gives each seat a broker, and establishes the invariant. Each item must have enough choices.
void klayout_seat(struct klayout *l);

void kseats_init(struct kseats *s, const struct klayout *l, int32_t first_item, int32_t end_item);
void kseats_fini(struct kseats *s);

// The three searches. `topic` is -1 for all topics.
// level.c: moves single seats from full brokers to empty ones. It does most of the work.
void klayout_level(struct klayout *l, int32_t topic);
// cycles.c: finds the chains of moves that remain, until the layout is optimal or `work` ends.
void klayout_cancel_cycles(struct klayout *l, int32_t topic);
// bytes.c: exchanges seats of different sizes, and keeps the counts as even as they are.
void klayout_even_bytes(struct klayout *l, int32_t tolerance_percent, int64_t tolerance_bytes);
