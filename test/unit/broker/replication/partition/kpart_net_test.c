// SPDX-License-Identifier: Apache-2.0
//
// Replicas of a partition against each other: see test/support/kpart_net.h. Each seed is one
// history, with a good end: everybody lives, and all logs become equal.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "test/support/kpart_net.h"

enum { SEEDS = 150, STEPS = 2000 };

static struct kpnet n;

static int below(int max)
{
    return (int)rng_below(&n.rng, (uint64_t)max);
}

static void act(void)
{
    int node = below(KPNET_NODES), what = below(200);
    if (what < 1) {
        kpnet_crash(&n, node);
    } else if (what < 4) {
        kpnet_start(&n, node);
    } else if (what < 8) {
        kpnet_control(&n);
    } else if (what < 9) {
        kpnet_move_leader(&n);
    } else if (what < 24) {
        kpnet_assign(&n, node);
    } else if (what < 30) {
        kpnet_tick(&n, below(KPNET_LAG_MS));
    } else if (what < 70) {
        kpnet_produce(&n, node);
    } else if (n.messages_n && what < 75) {
        kpnet_lose(&n, below(n.messages_n));
    } else if (n.messages_n) {
        kpnet_deliver(&n, below(n.messages_n));
    }
}

static void heal(void)
{
    for (int round = 0; round < 3000; round++) {
        for (int i = 0; i < KPNET_NODES; i++) {
            kpnet_start(&n, i);
        }
        kpnet_control(&n);
        for (int i = 0; i < KPNET_NODES; i++) {
            kpnet_assign(&n, i);
        }
        for (int i = n.messages_n; i > 0; i--) {
            kpnet_deliver(&n, 0);
        }
        if (round % 10 == 0) {
            kpnet_tick(&n, 10);
        }
    }
}

static void check_healed(void)
{
    const struct kpnet_node *leader = &n.nodes[n.is.leader];
    for (int i = 0; i < KPNET_NODES; i++) {
        const struct kpnet_node *x = &n.nodes[i];
        assert_true(n.is.isr[i]);
        assert_int_equal(x->end, leader->end);
        assert_int_equal(x->core.high_watermark, leader->end);
        assert_memory_equal(x->log, leader->log, (size_t)leader->end * sizeof(x->log[0]));
    }
}

static void run_seeds(int64_t min_insync, bool unclean)
{
    uint32_t acks = 0, elections = 0, unclean_elections = 0;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        kpnet_init(&n, seed, min_insync, unclean);
        for (int i = 0; i < STEPS; i++) {
            act();
            kpnet_check(&n);
        }
        heal();
        check_healed();
        kpnet_check(&n);
        acks += n.acks;
        elections += n.elections;
        unclean_elections += n.unclean_elections;
        kpnet_fini(&n);
    }
    // The histories were worth it.
    assert_true(acks > 20 * SEEDS);
    assert_true(elections > 3 * SEEDS);
    assert_int_equal(unclean_elections > 0, unclean);
}

static void test_no_acknowledged_record_is_lost(void **state)
{
    (void)state;
    run_seeds(1, false);
}

static void test_with_two_replicas_at_least(void **state)
{
    (void)state;
    run_seeds(2, false);
}

static void test_replicas_agree_after_unclean_elections(void **state)
{
    (void)state;
    run_seeds(1, true);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_no_acknowledged_record_is_lost),
        cmocka_unit_test(test_with_two_replicas_at_least),
        cmocka_unit_test(test_replicas_agree_after_unclean_elections),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
