// SPDX-License-Identifier: Apache-2.0
//
// The planner against a search of all assignments on small clusters, and its properties on larger
// ones. REEVE_SEEDS sets the number of clusters.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/rng.h"
#include "broker/operate/balance/balance.h"

enum { BROKERS = 128, SMALL = 5, GB = 1 << 30 };

struct world {
    struct arena mem;
    struct rng rng;
    struct kbalance_cluster c;
    struct kbalance_broker brokers[BROKERS];
    struct kbalance_partition *partitions;
};

static int32_t below(struct world *w, int32_t n)
{
    return (int32_t)rng_below(&w->rng, (uint64_t)n);
}

static uint64_t seeds(uint64_t usual)
{
    const char *text = getenv("REEVE_SEEDS");
    return text ? strtoull(text, NULL, 10) : usual;
}

static bool has(const int32_t *v, int32_t n, int32_t x)
{
    return n > 0 && (v[n - 1] == x || has(v, n - 1, x));
}

static void init(struct world *w, uint64_t seed, int32_t brokers, int32_t racks, int32_t partitions)
{
    *w = (struct world){.rng = {seed}};
    w->partitions = arena_zalloc(&w->mem, (size_t)partitions * sizeof(*w->partitions));
    w->c = (struct kbalance_cluster){.brokers = w->brokers,
                                     .brokers_n = brokers,
                                     .partitions = w->partitions,
                                     .tolerance_percent = 10};
    for (int32_t b = 0; b < brokers; b++) {
        w->brokers[b] =
            (struct kbalance_broker){.id = b, .rack = racks ? b % racks : -1, .free_bytes = -1};
    }
}

// Adds a partition on the brokers that the digits name.
static struct kbalance_partition *add(struct world *w, int32_t topic, const char *brokers)
{
    int32_t n = (int32_t)strlen(brokers), *v = arena_alloc(&w->mem, (size_t)n * sizeof(*v));
    for (int32_t k = 0; k < n; k++) {
        v[k] = brokers[k] - '0';
    }
    w->partitions[w->c.partitions_n] =
        (struct kbalance_partition){.topic = topic, .replicas = v, .replicas_n = n};
    return &w->partitions[w->c.partitions_n++];
}

// Adds topics at random on the first `used` brokers.
static void fill(struct world *w, int32_t partitions, int32_t topic_max, int32_t used,
                 int32_t factor_min, int32_t factor_max)
{
    for (int32_t topic = 0; w->c.partitions_n < partitions; topic++) {
        int32_t n = factor_min + below(w, factor_max - factor_min + 1);
        for (int32_t i = below(w, topic_max); i >= 0 && w->c.partitions_n < partitions; i--) {
            int32_t *v = arena_alloc(&w->mem, (size_t)n * sizeof(*v));
            for (int32_t k = 0; k < n; k += !has(v, k, v[k])) {
                v[k] = below(w, used);
            }
            w->partitions[w->c.partitions_n++] =
                (struct kbalance_partition){.topic = topic, .replicas = v, .replicas_n = n};
        }
    }
}

// Plans, checks what holds for every plan, and carries it out.
static struct kbalance_plan run(struct world *w, int32_t *copies)
{
    struct kbalance_plan plan = kbalance_plan(&w->c, &w->mem);
    assert_int_equal(plan.refusal, KBALANCE_OK);
    *copies = 0;
    for (const struct kbalance_move *m = plan.moves; m < plan.moves + plan.moves_n; m++) {
        struct kbalance_partition *p = &w->partitions[m->partition];
        assert_false(p->is_pinned);
        assert_int_equal(m->replicas_n, w->c.goal == KBALANCE_FACTOR ? w->c.factor : p->replicas_n);
        int32_t fresh = 0;
        for (int32_t k = 0; k < m->replicas_n; k++) {
            const struct kbalance_broker *b = &w->brokers[m->replicas[k]];
            assert_false(has(m->replicas, k, m->replicas[k]));
            assert_false(b->is_leaving || b->is_cordoned);
            assert_true(!b->is_down ||
                        (b->is_fenced && has(p->replicas, p->replicas_n, m->replicas[k])));
            fresh += !has(p->replicas, p->replicas_n, m->replicas[k]);
        }
        assert_int_equal(fresh, m->copies);
        *copies += fresh;
        p->replicas = m->replicas;
        p->replicas_n = m->replicas_n;
    }
    struct kbalance_load loads[BROKERS] = {0};
    for (const struct kbalance_partition *p = w->partitions; p < w->partitions + w->c.partitions_n;
         p++) {
        loads[p->replicas[0]].leaders++;
        for (int32_t k = 0; k < p->replicas_n; k++) {
            loads[p->replicas[k]].replicas++;
            loads[p->replicas[k]].bytes += p->bytes;
        }
    }
    assert_memory_equal(loads, plan.after, (size_t)w->c.brokers_n * sizeof(*loads));
    return plan;
}

// ---- all assignments of a small cluster. A set of brokers is a bit mask.

struct search {
    const struct world *w;
    uint32_t allowed[SMALL]; // of each partition: bit s is set if it may have the set s
    unsigned from[SMALL], sets[SMALL];
    bool has_racks;
};

static unsigned set_of(const int32_t *v, int32_t n)
{
    return n ? 1u << v[n - 1] | set_of(v, n - 1) : 0;
}

// The aims in their order, as one number.
static int64_t score(const struct search *s)
{
    int64_t racks = 0, spread = 0, total = 0, changes = 0;
    int cells[SMALL][SMALL] = {0}, totals[SMALL] = {0};
    for (int32_t i = 0; i < s->w->c.partitions_n; i++) {
        int in_rack[SMALL] = {0};
        changes += __builtin_popcount(s->sets[i] & ~s->from[i]);
        for (unsigned rest = s->sets[i]; rest; rest &= rest - 1) {
            int b = __builtin_ctz(rest);
            racks += s->has_racks ? 2 * in_rack[s->w->brokers[b].rack]++ + 1 : 0;
            spread += 2 * cells[s->w->partitions[i].topic][b]++ + 1;
            total += 2 * totals[b]++ + 1;
        }
    }
    return ((racks * 1000 + spread) * 1000 + total) * 1000 + changes;
}

static int64_t best_score(struct search *s, int32_t i)
{
    int64_t best = i == s->w->c.partitions_n ? score(s) : INT64_MAX;
    for (uint32_t rest = i < s->w->c.partitions_n ? s->allowed[i] : 0; rest; rest &= rest - 1) {
        s->sets[i] = (unsigned)__builtin_ctz(rest);
        int64_t next = best_score(s, i + 1);
        best = next < best ? next : best;
    }
    return best;
}

static uint32_t sets_between(unsigned least, unsigned most, int size)
{
    uint32_t sets = 0;
    for (unsigned s = 0; s < 32; s++) {
        sets |= (uint32_t)((s & least) == least && !(s & ~most) && __builtin_popcount(s) == size)
                << s;
    }
    return sets;
}

static void compare_with_search(struct world *w, unsigned open)
{
    struct search replicas = {.w = w, .has_racks = w->brokers[0].rack >= 0}, leaders = {.w = w};
    bool is_even = w->c.goal == KBALANCE_EVEN;
    for (int32_t i = 0; i < w->c.partitions_n; i++) {
        const struct kbalance_partition *p = &w->partitions[i];
        unsigned set = set_of(p->replicas, p->replicas_n);
        int n = w->c.goal == KBALANCE_FACTOR ? w->c.factor : p->replicas_n;
        leaders.from[i] = set_of(p->replicas, 1);
        replicas.from[i] = n < p->replicas_n && !p->is_pinned ? leaders.from[i] : set;
        replicas.allowed[i] = p->is_pinned        ? 1u << set
                              : n < p->replicas_n ? sets_between(0, set, n)
                                                  : sets_between(is_even ? 0 : set & open, open, n);
    }
    int64_t best = best_score(&replicas, 0);
    int32_t copies;
    run(w, &copies);
    for (int32_t i = 0; i < w->c.partitions_n; i++) {
        const struct kbalance_partition *p = &w->partitions[i];
        replicas.sets[i] = set_of(p->replicas, p->replicas_n);
        assert_true(replicas.allowed[i] >> replicas.sets[i] & 1);
        bool is_free = is_even && !p->is_pinned;
        leaders.allowed[i] =
            sets_between(is_free ? 0 : leaders.from[i] & replicas.sets[i], replicas.sets[i], 1);
    }
    assert_int_equal(score(&replicas), best);
    best = best_score(&leaders, 0);
    for (int32_t i = 0; i < w->c.partitions_n; i++) {
        leaders.sets[i] = set_of(w->partitions[i].replicas, 1);
    }
    assert_int_equal(score(&leaders), best);
    assert_int_equal(run(w, &copies).moves_n, 0);
}

static void small_plans_are_optimal(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < seeds(600); seed++) {
        struct world w;
        int32_t brokers = 4 + (int32_t)(seed % 2), partitions = 9 - brokers;
        init(&w, seed, brokers, 0, partitions);
        for (int32_t b = 0, racks = below(&w, 4); b < brokers && racks; b++) {
            w.brokers[b].rack = below(&w, racks + 1);
        }
        fill(&w, partitions, 4, 3 + below(&w, brokers - 2), 1, 3);
        w.partitions[0].is_pinned = !below(&w, 4);
        w.c.goal = (enum kbalance_goal)(seed % 3);
        w.c.factor = 1 + below(&w, 4);
        w.c.ignores_racks = true;
        w.brokers[0].is_leaving = w.c.goal == KBALANCE_DRAIN;
        compare_with_search(&w, (1u << brokers) - 1 - w.brokers[0].is_leaving);
        arena_fini(&w.mem);
    }
}

// ---- larger clusters

static struct kbalance_load gaps(const struct world *w, const struct kbalance_load *v)
{
    struct kbalance_load gap = {0};
    for (const struct kbalance_load *a = v; a < v + w->c.brokers_n; a++) {
        for (const struct kbalance_load *b = v; b < v + w->c.brokers_n; b++) {
            int32_t replicas = a->replicas - b->replicas, leaders = a->leaders - b->leaders;
            gap.replicas = replicas > gap.replicas ? replicas : gap.replicas;
            gap.leaders = leaders > gap.leaders ? leaders : gap.leaders;
            gap.bytes = a->bytes - b->bytes > gap.bytes ? a->bytes - b->bytes : gap.bytes;
        }
    }
    return gap;
}

static void a_balanced_cluster_gets_an_empty_plan(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < seeds(60); seed++) {
        struct world w;
        int32_t brokers = 4 + (int32_t)(seed % 9), racks = (int32_t)(seed % 4), copies;
        init(&w, seed, brokers, racks, 200);
        fill(&w, 200, 30, brokers - 1, 3, 3);
        for (int32_t i = 0; i < 200; i++) {
            w.partitions[i].bytes = (int64_t)below(&w, 1000) << below(&w, 24);
        }
        struct kbalance_load gap = gaps(&w, run(&w, &copies).after);
        if (!racks || brokers % racks == 0) {
            assert_in_range(gap.replicas, 0, 1);
            assert_in_range(gap.leaders, 0, 1);
        }
        assert_int_equal(run(&w, &copies).moves_n, 0);
        arena_fini(&w.mem);
    }
}

static void only_the_share_of_new_brokers_is_copied(void **state)
{
    (void)state;
    struct world w;
    int32_t copies;
    init(&w, 1, 27, 3, 20000);
    fill(&w, 20000, 100, 27, 3, 3);
    run(&w, &copies);
    for (; w.c.brokers_n < 30; w.c.brokers_n++) {
        w.brokers[w.c.brokers_n] = w.brokers[w.c.brokers_n - 3];
    }
    struct kbalance_load gap = gaps(&w, run(&w, &copies).after);
    assert_int_equal(gap.replicas, 0);
    assert_in_range(gap.leaders, 0, 1);
    assert_in_range(copies, 6000, 6060);
    arena_fini(&w.mem);
}

static void leaders_are_evened_without_copies(void **state)
{
    (void)state;
    struct world w;
    int32_t copies;
    init(&w, 0, 3, 0, 6);
    for (int i = 0; i < 6; i++) {
        add(&w, 0, "012");
    }
    struct kbalance_plan plan = run(&w, &copies);
    assert_int_equal(copies, 0);
    assert_int_equal(plan.moves_n, 4);
    assert_int_equal(gaps(&w, plan.after).leaders, 0);
    arena_fini(&w.mem);
}

static void bytes_are_evened_by_exchanges(void **state)
{
    (void)state;
    struct world w;
    int32_t copies;
    init(&w, 0, 2, 0, 8);
    for (int32_t i = 0; i < 8; i++) {
        add(&w, i, i < 4 ? "0" : "1")->bytes = i < 4 ? GB : 1000;
    }
    w.c.tolerance_bytes = 4 * (int64_t)GB;
    assert_int_equal(run(&w, &copies).moves_n, 0);
    w.c.tolerance_bytes = 0;
    struct kbalance_load gap = gaps(&w, run(&w, &copies).after);
    assert_int_equal(copies, 4);
    assert_int_equal(gap.replicas, 0);
    assert_int_equal(gap.bytes, 0);
    w.partitions[0].bytes = 1000 * (int64_t)GB; // no exchange can make up for this one
    assert_int_equal(run(&w, &copies).moves_n, 0);
    arena_fini(&w.mem);
}

static void a_new_broker_gets_its_share_of_bytes(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < seeds(10); seed++) {
        struct world w;
        int32_t copies;
        init(&w, seed, 6, 0, 600);
        fill(&w, 600, 20, 5, 3, 3);
        for (int32_t i = 0; i < 600; i++) {
            w.partitions[i].bytes = (int64_t)below(&w, 1000) << (w.partitions[i].topic * 7 % 20);
        }
        struct kbalance_plan plan = run(&w, &copies);
        int64_t all = 0;
        for (int32_t b = 0; b < 6; b++) {
            all += plan.after[b].bytes;
        }
        assert_in_range(gaps(&w, plan.after).bytes, 0, all / 6 / 10);
        arena_fini(&w.mem);
    }
}

// ---- refusals

static void refuses(struct world *w, enum kbalance_refusal why, int32_t partition, int32_t broker)
{
    struct kbalance_plan plan = kbalance_plan(&w->c, &w->mem);
    assert_int_equal(plan.refusal, why);
    assert_int_equal(plan.partition, partition);
    assert_int_equal(plan.broker, broker);
    assert_int_equal(plan.moves_n, 0);
}

static void the_impossible_is_refused(void **state)
{
    (void)state;
    struct world w;
    int32_t copies;
    init(&w, 0, 4, 3, 2);
    assert_int_equal(run(&w, &copies).moves_n, 0);
    add(&w, 0, "1");
    add(&w, 1, "012")->bytes = GB;
    w.brokers[3].rack = -1;
    refuses(&w, KBALANCE_NO_RACK, -1, 3);
    w.brokers[3].rack = 0;
    w.brokers[2].is_down = true;
    refuses(&w, KBALANCE_NOT_OPEN, 1, 2);
    w.c.goal = KBALANCE_DRAIN;
    w.brokers[2].is_leaving = true;
    refuses(&w, KBALANCE_FEWER_RACKS, 1, -1);
    w.c.ignores_racks = true;
    w.brokers[3].is_cordoned = true;
    refuses(&w, KBALANCE_FEW_BROKERS, 1, -1);
    w.brokers[3].is_cordoned = false;
    w.brokers[3].free_bytes = GB - 1;
    refuses(&w, KBALANCE_NO_ROOM, -1, 3);
    w.brokers[3].free_bytes = GB;
    assert_int_equal(run(&w, &copies).moves_n, 1);
    w.c.goal = KBALANCE_FACTOR;
    w.brokers[2].is_leaving = false;
    w.c.factor = 4;
    refuses(&w, KBALANCE_FEW_BROKERS, 0, -1);
    arena_fini(&w.mem);
}

static void a_fenced_broker_keeps_its_replicas_in_a_drain(void **state)
{
    (void)state;
    struct world w;
    int32_t copies;
    init(&w, 0, 4, 0, 3);
    add(&w, 0, "012");
    add(&w, 0, "120");
    add(&w, 0, "12");
    w.brokers[0].is_down = w.brokers[0].is_fenced = true;
    refuses(&w, KBALANCE_NOT_OPEN, 0, 0);
    w.c.goal = KBALANCE_DRAIN;
    w.brokers[1].is_leaving = true;
    assert_int_equal(run(&w, &copies).moves_n, 3);
    assert_int_equal(copies, 3);
    assert_int_not_equal(w.partitions[1].replicas[0], 0);
    arena_fini(&w.mem);
}

static void a_cordoned_broker_gets_nothing_and_keeps_its_partitions(void **state)
{
    (void)state;
    struct world w;
    int32_t copies;
    init(&w, 0, 4, 0, 40);
    fill(&w, 40, 10, 3, 2, 2);
    w.brokers[0].is_cordoned = true;
    struct kbalance_plan plan = run(&w, &copies);
    assert_true(copies > 0);
    assert_memory_equal(&plan.before[0], &plan.after[0], sizeof(plan.after[0]));
    arena_fini(&w.mem);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(small_plans_are_optimal),
        cmocka_unit_test(a_balanced_cluster_gets_an_empty_plan),
        cmocka_unit_test(only_the_share_of_new_brokers_is_copied),
        cmocka_unit_test(leaders_are_evened_without_copies),
        cmocka_unit_test(bytes_are_evened_by_exchanges),
        cmocka_unit_test(a_new_broker_gets_its_share_of_bytes),
        cmocka_unit_test(the_impossible_is_refused),
        cmocka_unit_test(a_fenced_broker_keeps_its_replicas_in_a_drain),
        cmocka_unit_test(a_cordoned_broker_gets_nothing_and_keeps_its_partitions),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
