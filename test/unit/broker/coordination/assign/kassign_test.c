// SPDX-License-Identifier: Apache-2.0
//
// The properties of the three assignors, on random groups whose members, subscriptions and topics
// change.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/rng.h"
#include "broker/coordination/assign/kassign.h"
#include "broker/limits.h"

enum { TOPICS = 6, PARTITIONS = 12, MEMBERS = 24, SEEDS = 150, CHANGES = 12 };

typedef bool assignor(struct arena *, const int32_t *, int32_t, struct kassign_member *, int32_t);

struct group {
    struct arena arena;
    struct rng rng;
    bool is_equal; // all members subscribe to all topics
    int32_t partitions[TOPICS], topics_n;
    struct kassign_member members[MEMBERS];
    int32_t n, joins;
};

static int32_t below(struct group *g, int32_t n)
{
    return (int32_t)rng_below(&g->rng, (uint64_t)n);
}

static void subscribe(struct group *g, struct kassign_member *m)
{
    int32_t *topics = arena_alloc(&g->arena, TOPICS * sizeof(*topics));
    m->topics = topics;
    m->topics_n = 0;
    for (int32_t t = 0; t < g->topics_n; t++) {
        if (g->is_equal || below(g, 2)) {
            topics[m->topics_n++] = t;
        }
    }
}

static void adopt_targets(struct kassign_member *members, int32_t n)
{
    for (struct kassign_member *m = members; m < members + n; m++) {
        m->current = m->target;
        m->current_n = m->target_n;
    }
}

static void change(struct group *g)
{
    adopt_targets(g->members, g->n);
    for (int32_t i = below(g, 4); i >= 0; i--) {
        int32_t what = below(g, 8);
        if (what < 4 && g->n < MEMBERS) {
            const char *name = arena_fmt(&g->arena, "%d-%d", below(g, 100), g->joins++);
            g->members[g->n] = (struct kassign_member){slice_str(name), .is_static = below(g, 2)};
            subscribe(g, &g->members[g->n++]);
        } else if (what < 6 && g->n) {
            int32_t leaver = below(g, g->n);
            g->members[leaver] = g->members[--g->n];
        } else if (what < 7 && g->n) {
            subscribe(g, &g->members[below(g, g->n)]);
        } else {
            int32_t topic = below(g, g->topics_n);
            g->partitions[topic] = below(g, PARTITIONS + 1);
        }
    }
}

static bool subscribes(const struct kassign_member *m, int32_t topic)
{
    for (int32_t i = 0; i < m->topics_n; i++) {
        if (m->topics[i] == topic) {
            return true;
        }
    }
    return false;
}

// Of the member's last target: what still exists, and what it has kept.
static int32_t had(const struct group *g, const struct kassign_member *m)
{
    int32_t n = 0;
    for (int32_t i = 0; i < m->current_n; i++) {
        n += m->current[i].partition < g->partitions[m->current[i].topic];
    }
    return n;
}

static int32_t kept(const struct kassign_member *m)
{
    int32_t n = 0;
    for (int32_t i = 0; i < m->current_n; i++) {
        for (int32_t k = 0; k < m->target_n; k++) {
            n += !memcmp(&m->current[i], &m->target[k], sizeof(*m->target));
        }
    }
    return n;
}

// Targets are sorted and subscribed, and cover the subscribed topics evenly.
static void check_cover(const struct group *g, bool may_share)
{
    int32_t owners[TOPICS][PARTITIONS] = {0};
    bool is_subscribed[TOPICS] = {0};
    for (const struct kassign_member *m = g->members; m < g->members + g->n; m++) {
        for (int32_t i = 0, last = -1; i < m->target_n; i++) {
            struct kassign_partition p = m->target[i];
            assert_true(subscribes(m, p.topic));
            assert_true(p.partition >= 0 && p.partition < g->partitions[p.topic]);
            assert_true(p.topic * PARTITIONS + p.partition > last);
            last = p.topic * PARTITIONS + p.partition;
            owners[p.topic][p.partition]++;
        }
        for (int32_t i = 0; i < m->topics_n; i++) {
            is_subscribed[m->topics[i]] = true;
            assert_true(!may_share || m->target_n || !g->partitions[m->topics[i]]);
        }
    }
    for (int32_t t = 0; t < g->topics_n; t++) {
        for (int32_t i = 0; is_subscribed[t] && i < g->partitions[t]; i++) {
            assert_true(owners[t][i] > 0);
            assert_int_equal(owners[t][i], may_share ? owners[t][0] : 1);
        }
    }
}

// A second run with the members in another order changes nothing, with the same input or with the
// result as its input.
static void check_stable(struct group *g, assignor *assign)
{
    struct kassign_member again[MEMBERS];
    for (int32_t i = 0; i < g->n; i++) {
        again[i] = g->members[g->n - 1 - i];
    }
    for (int run = 0; run < 2; run++) {
        assign(&g->arena, g->partitions, g->topics_n, again, g->n);
        for (int32_t i = 0; i < g->n; i++) {
            const struct kassign_member *m = &g->members[g->n - 1 - i];
            assert_int_equal(again[i].target_n, m->target_n);
            assert_memory_equal(again[i].target, m->target,
                                (size_t)m->target_n * sizeof(*m->target));
        }
        adopt_targets(again, g->n);
    }
}

static void check_balance(const struct group *g)
{
    for (const struct kassign_member *a = g->members; a < g->members + g->n; a++) {
        for (const struct kassign_member *b = g->members; b < g->members + g->n; b++) {
            for (int32_t i = 0; a->target_n > b->target_n + 1 && i < a->target_n; i++) {
                assert_false(subscribes(b, a->target[i].topic));
            }
        }
    }
}

static int32_t all_partitions(const struct group *g)
{
    int32_t n = 0;
    for (int32_t t = 0; t < g->topics_n; t++) {
        n += g->partitions[t];
    }
    return n;
}

// No balanced assignment of equal subscriptions keeps more.
static void check_fewest_moves(const struct group *g)
{
    int32_t least = all_partitions(g) / g->n, rest = all_partitions(g) % g->n, best = 0, found = 0;
    for (const struct kassign_member *m = g->members; m < g->members + g->n; m++) {
        best += had(g, m) <= least ? had(g, m) : least + (rest-- > 0);
        found += kept(m);
    }
    assert_int_equal(found, best);
}

static void check_uniform(const struct group *g)
{
    check_balance(g);
    if (g->is_equal && g->n) {
        check_fewest_moves(g);
    }
}

static bool comes_before(const struct kassign_member *a, const struct kassign_member *b)
{
    return a->is_static != b->is_static
               ? a->is_static
               : strcmp((const char *)a->order.p, (const char *)b->order.p) < 0;
}

static void check_range(const struct group *g)
{
    for (const struct kassign_member *m = g->members; m < g->members + g->n; m++) {
        for (int32_t i = 0; i < m->target_n; i++) {
            int32_t t = m->target[i].topic, rank = 0, n = 1;
            for (const struct kassign_member *o = g->members; o < g->members + g->n; o++) {
                n += o != m && subscribes(o, t);
                rank += subscribes(o, t) && comes_before(o, m);
            }
            int32_t size = g->partitions[t] / n, rest = g->partitions[t] % n;
            int32_t begin = rank * size + (rank < rest ? rank : rest);
            assert_in_range(m->target[i].partition, begin, begin + size + (rank < rest) - 1);
        }
    }
}

static void check_simple(const struct group *g)
{
    int32_t all = all_partitions(g), sum = 0, sum_before = 0;
    if (!g->is_equal || !all || !g->n) {
        return;
    }
    check_balance(g);
    for (const struct kassign_member *m = g->members; m < g->members + g->n; m++) {
        sum += m->target_n;
        sum_before += m->current_n;
    }
    assert_int_equal(sum, (g->n + all - 1) / all * all);
    bool was_shared = false;
    for (int32_t i = 0; sum_before && i < g->n; i++) {
        for (int32_t k = 0; k < i; k++) {
            struct kassign_member both = g->members[i];
            both.target = (struct kassign_partition *)g->members[k].current;
            both.target_n = g->members[k].current_n;
            was_shared |= kept(&both) > 0;
        }
    }
    if (g->n <= all && !was_shared) {
        check_fewest_moves(g);
    }
}

static void explore(assignor *assign, void (*check)(const struct group *))
{
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        struct group g = {.rng = {seed}, .is_equal = seed % 2};
        g.topics_n = 1 + below(&g, seed % 3 ? TOPICS : 1);
        for (int32_t t = 0; t < g.topics_n; t++) {
            g.partitions[t] = below(&g, PARTITIONS + 1);
        }
        for (int i = 0; i < CHANGES; i++) {
            change(&g);
            assign(&g.arena, g.partitions, g.topics_n, g.members, g.n);
            check_cover(&g, assign == kassign_simple);
            check(&g);
            check_stable(&g, assign);
        }
        arena_fini(&g.arena);
    }
}

static void uniform_is_balanced_and_sticky(void **state)
{
    (void)state;
    explore(kassign_uniform, check_uniform);
}

static void range_follows_the_order_of_members(void **state)
{
    (void)state;
    explore(kassign_range, check_range);
}

static void simple_serves_all_members_and_partitions(void **state)
{
    (void)state;
    explore(kassign_simple, check_simple);
}

// Member i subscribes to `each` topics from topic i * stride on.
static struct kassign_member *crowd(struct arena *a, int32_t n, int32_t each, int32_t stride)
{
    struct kassign_member *members = arena_zalloc(a, (size_t)n * sizeof(*members));
    int32_t *topics = arena_alloc(a, (size_t)(n * stride + each) * sizeof(*topics));
    for (int32_t t = 0; t < n * stride + each; t++) {
        topics[t] = t;
    }
    for (int32_t i = 0; i < n; i++) {
        members[i].order = slice_str(arena_fmt(a, "%d", i));
        members[i].topics = &topics[(ptrdiff_t)i * stride];
        members[i].topics_n = each;
    }
    return members;
}

static int32_t moved_by_last_member(assignor *assign, const int32_t *partitions, int32_t topics_n,
                                    struct kassign_member *members, int32_t n, struct arena *a)
{
    int32_t moved = 0;
    assign(a, partitions, topics_n, members, n - 1);
    adopt_targets(members, n - 1);
    assign(a, partitions, topics_n, members, n);
    for (int32_t i = 0; i < n; i++) {
        moved += members[i].current_n - kept(&members[i]);
    }
    return moved;
}

static void a_join_moves_little_in_a_large_group(void **state)
{
    (void)state;
    struct arena a = {0};
    int32_t sizes[1001];
    for (int32_t t = 0; t < 1001; t++) {
        sizes[t] = 10;
    }
    struct kassign_member *equal = crowd(&a, 1000, 1000, 0), *chain = crowd(&a, 1000, 2, 1);
    assert_int_equal(moved_by_last_member(kassign_uniform, sizes, 1000, equal, 1000, &a), 10);
    assert_in_range(moved_by_last_member(kassign_uniform, sizes, 1001, chain, 1000, &a), 0, 50);
    // 994 members share 70 partitions, and the next one takes the second partition of another.
    assert_int_equal(moved_by_last_member(kassign_simple, sizes, 7, crowd(&a, 995, 7, 0), 995, &a),
                     1);
    arena_fini(&a);
}

static void members_keep_the_first_partitions_of_each_topic(void **state)
{
    (void)state;
    struct arena a = {0};
    const int32_t sizes[] = {6, 6};
    const char *owners[] = {"000000000000", "000111000111", "002112002112"};
    struct kassign_member *members = crowd(&a, 3, 2, 0);
    for (int32_t n = 1; n <= 3; n++) {
        char found[13] = {0};
        kassign_uniform(&a, sizes, 2, members, n);
        adopt_targets(members, n);
        for (int32_t i = 0; i < n; i++) {
            for (int32_t k = 0; k < members[i].target_n; k++) {
                struct kassign_partition t = members[i].target[k];
                found[t.topic * 6 + t.partition] = (char)('0' + i);
            }
        }
        assert_string_equal(found, owners[n - 1]);
    }
    arena_fini(&a);
}

static void only_topics_with_other_subscribers_count_for_the_limit(void **state)
{
    (void)state;
    enum { MEMBERS_N = 1000, TOPICS_N = 3000 };
    struct arena a = {0};
    int32_t sizes[TOPICS_N];
    for (int32_t t = 0; t < TOPICS_N; t++) {
        sizes[t] = 1;
    }
    struct kassign_member *rolling = crowd(&a, MEMBERS_N, TOPICS_N, 0);
    rolling[7].topics_n--;
    assert_true(kassign_uniform(&a, sizes, TOPICS_N, rolling, MEMBERS_N));
    assert_int_equal(rolling[7].target_n, TOPICS_N / MEMBERS_N);
    struct kassign_member *chain = crowd(&a, MEMBERS_N, KLIMIT_ASSIGNOR_TOPICS / MEMBERS_N + 1, 1);
    assert_false(kassign_uniform(&a, sizes, TOPICS_N, chain, MEMBERS_N));
    arena_fini(&a);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(uniform_is_balanced_and_sticky),
        cmocka_unit_test(range_follows_the_order_of_members),
        cmocka_unit_test(simple_serves_all_members_and_partitions),
        cmocka_unit_test(a_join_moves_little_in_a_large_group),
        cmocka_unit_test(members_keep_the_first_partitions_of_each_topic),
        cmocka_unit_test(only_topics_with_other_subscribers_count_for_the_limit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
