// SPDX-License-Identifier: Apache-2.0
//
// The assignor `uniform`. A member's load is the sum of its quotas in all pools. Members begin with
// what they had, and partitions without an owner go to the subscribers with the least load. Then
// each uneven pool is divided anew, until all are even. Each such step lowers the sum of the
// squares of the loads, so the search ends. With one pool it ends after one step.
#include "broker/coordination/assign/plan.h"

// No further round over the pools begins after so many visits of seats: about 10 ms.
enum { VISITS_MAX = 4000000 };

struct balance {
    int32_t *load; // of each member
    int64_t visits;
};

// Returns how many partitions it takes to raise all loads of the pool to `level`.
static int64_t room_below(struct balance *b, const struct kplan_pool *pool, int64_t level)
{
    int64_t room = 0;
    for (int32_t i = 0; i < pool->seats_n; i++) {
        int32_t load = b->load[pool->seats[i].member];
        room += load < level ? level - load : 0;
    }
    b->visits += pool->seats_n;
    return room;
}

static int32_t least_load(struct balance *b, const struct kplan_pool *pool)
{
    int32_t least = INT32_MAX;
    for (int32_t i = 0; i < pool->seats_n; i++) {
        int32_t load = b->load[pool->seats[i].member];
        least = load < least ? load : least;
    }
    b->visits += pool->seats_n;
    return least;
}

static void add(struct balance *b, struct kplan_seat *s, int32_t n)
{
    s->quota += n;
    b->load[s->member] += n;
}

// Adds n partitions to the seats with the least load. Among equal ones, a seat that would otherwise
// lose a partition comes first.
static void fill(struct balance *b, struct kplan_pool *pool, int32_t n)
{
    struct kplan_seat *end = pool->seats + pool->seats_n;
    int64_t level = least_load(b, pool), too_high = level + n + 1;
    while (level + 1 < too_high) {
        int64_t middle = (level + too_high) / 2;
        if (room_below(b, pool, middle) <= n) {
            level = middle;
        } else {
            too_high = middle;
        }
    }
    for (struct kplan_seat *s = pool->seats; s < end; s++) {
        int32_t lacking = b->load[s->member] < level ? (int32_t)level - b->load[s->member] : 0;
        add(b, s, lacking);
        n -= lacking;
    }
    for (int pass = 0; pass < 2; pass++) {
        for (struct kplan_seat *s = pool->seats; n && s < end; s++) {
            if (b->load[s->member] == level && (pass || s->quota < s->had)) {
                add(b, s, 1);
                n--;
            }
        }
    }
    b->visits += 3 * (int64_t)pool->seats_n;
}

// False: the pool was even.
static bool even_out(struct balance *b, struct kplan_pool *pool)
{
    struct kplan_seat *end = pool->seats + pool->seats_n;
    int32_t least = least_load(b, pool);
    bool is_uneven = false;
    for (const struct kplan_seat *s = pool->seats; s < end; s++) {
        is_uneven |= s->quota && b->load[s->member] - 1 > least;
    }
    b->visits += pool->seats_n;
    if (is_uneven) {
        for (struct kplan_seat *s = pool->seats; s < end; s++) {
            add(b, s, -s->quota);
        }
        fill(b, pool, pool->partitions_n);
    }
    return is_uneven;
}

// Pools with few subscribers have the least choice, and the plan lets them choose first.
bool kassign_uniform(struct arena *a, const int32_t *partitions_of_topic, int32_t topics_n,
                     struct kassign_member *members, int32_t members_n)
{
    struct kplan p;
    if (!kplan_init(&p, partitions_of_topic, topics_n, members, members_n)) {
        return false;
    }
    struct balance b = {.load = kplan_numbers(&p, members_n)};
    int32_t *owned = kplan_numbers(&p, p.pools_n);
    for (int32_t i = 0; i < p.pools_n; i++) {
        struct kplan_pool *pool = &p.pools[i];
        kplan_count(&p, pool);
        for (struct kplan_seat *s = pool->seats; s < pool->seats + pool->seats_n; s++) {
            add(&b, s, s->had);
            owned[i] += s->had;
        }
    }
    for (int32_t i = 0; i < p.pools_n; i++) {
        if (owned[i] < p.pools[i].partitions_n) {
            fill(&b, &p.pools[i], p.pools[i].partitions_n - owned[i]);
        }
    }
    b.visits = 0;
    for (bool has_changed = true; has_changed && b.visits < VISITS_MAX;) {
        has_changed = false;
        for (int32_t i = 0; i < p.pools_n; i++) {
            has_changed |= even_out(&b, &p.pools[i]);
        }
    }
    for (int32_t i = 0; i < p.pools_n; i++) {
        kplan_deal(&p, &p.pools[i]);
    }
    kplan_finish(&p, a);
    return true;
}
