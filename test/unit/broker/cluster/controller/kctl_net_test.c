// SPDX-License-Identifier: Apache-2.0
//
// Controllers and brokers with a coordination service: see test/support/kctl_world.h. Each seed is
// one history, with a good end: everybody lives, and the cluster comes to rest as it should be.
// REEVE_SEEDS=N runs so many.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "test/support/kctl_world.h"

enum { SEEDS = 200, STEPS = 4000, PLANT_SEEDS = 40 };

static struct kw w;

static const char *run(uint64_t seed, enum kw_plant plant)
{
    kw_init(&w, seed, plant);
    for (int i = 0; i < STEPS && !w.why; i++) {
        kw_act(&w);
    }
    if (!w.why) {
        kw_heal(&w);
    }
    if (!w.why) {
        kw_check_healed(&w);
    }
    kw_fini(&w);
    return w.why;
}

static void test_the_cluster_keeps_its_rules(void **state)
{
    (void)state;
    const char *text = getenv("REEVE_SEEDS");
    uint64_t seeds = text ? strtoull(text, NULL, 10) : SEEDS;
    uint32_t elections = 0, terms = 0, conflicts = 0, deletions = 0, moves = 0, departures = 0;
    uint32_t eligible_leaders = 0, dead_leaders = 0;
    for (uint64_t seed = 1; seed <= seeds; seed++) {
        const char *why = run(seed, KW_NO_PLANT);
        if (why) {
            fail_msg("seed %llu: %s", (unsigned long long)seed, why);
        }
        elections += w.elections;
        terms += w.terms;
        conflicts += w.conflicts;
        deletions += w.deletions;
        moves += w.reassignments;
        eligible_leaders += w.eligible_leaders;
        dead_leaders += w.dead_leaders;
        departures += w.departures;
    }
    print_message("per seed: %.1f elections, %.1f terms, %.1f conflicts, %.1f deletions, %.1f "
                  "reassignments, %.1f departures\n",
                  elections / (double)seeds, terms / (double)seeds, conflicts / (double)seeds,
                  deletions / (double)seeds, moves / (double)seeds, departures / (double)seeds);
    // The histories were worth it.
    assert_true(elections > 10 * seeds);
    assert_true(terms > 3 * seeds);
    assert_true(conflicts > seeds);
    assert_true(deletions > seeds / 2);
    assert_true(moves > seeds);
    assert_true(eligible_leaders > seeds / 2);
    assert_true(dead_leaders > seeds / 50);
    assert_true(departures > seeds / 2);
}

static void test_planted_bugs_are_found(void **state)
{
    (void)state;
    for (int plant = KW_NO_PLANT + 1; plant < KW_PLANTS; plant++) {
        const char *why = NULL;
        uint64_t seed = 0;
        while (!why && ++seed <= PLANT_SEEDS) {
            why = run(seed, (enum kw_plant)plant);
        }
        if (!why) {
            fail_msg("plant %d was not found in %d seeds", plant, PLANT_SEEDS);
        }
        print_message("plant %d, seed %llu: %s\n", plant, (unsigned long long)seed, why);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_cluster_keeps_its_rules),
        cmocka_unit_test(test_planted_bugs_are_found),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
