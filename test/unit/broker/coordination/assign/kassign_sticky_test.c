// SPDX-License-Identifier: Apache-2.0
//
// The assignor of streams groups: its promises for any history of threads, and how little it moves.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/rng.h"
#include "broker/coordination/assign/kassign.h"

enum { THREADS_MAX = 2010, SUBTOPOLOGIES_MAX = 20 };

struct group {
    struct arena mem;
    struct kassign_subtopology subtopologies[SUBTOPOLOGIES_MAX];
    struct kassign_thread threads[THREADS_MAX];
    int processes[THREADS_MAX];
    int32_t subtopologies_n, threads_n, standbys, ids;
    int32_t moved, copied; // active tasks and standbys that the last assignment gave anew
};

static void add_process(struct group *g, int process, int threads)
{
    for (int i = 0; i < threads; i++) {
        g->processes[g->threads_n] = process;
        g->threads[g->threads_n++] =
            (struct kassign_thread){.id = slice_str(arena_fmt(&g->mem, "m%d", g->ids++)),
                                    .process = slice_str(arena_fmt(&g->mem, "p%d", process))};
    }
}

static void remove_thread(struct group *g, int32_t i)
{
    g->threads[i] = g->threads[--g->threads_n];
    g->processes[i] = g->processes[g->threads_n];
}

static bool has(struct kassign_tasks all, int32_t task)
{
    int32_t i = 0;
    while (i < all.n && all.of[i] != task) {
        i++;
    }
    return i < all.n;
}

static int32_t count_new(struct kassign_tasks last, struct kassign_tasks next)
{
    int32_t n = 0;
    for (int32_t i = 0; i < next.n; i++) {
        assert_true(!i || next.of[i - 1] < next.of[i]);
        n += !has(last, next.of[i]);
    }
    return n;
}

static void assign(struct group *g)
{
    kassign_sticky(&g->mem, g->subtopologies, g->subtopologies_n, g->standbys, g->threads,
                   g->threads_n);
    g->moved = g->copied = 0;
    for (struct kassign_thread *t = g->threads; t < g->threads + g->threads_n; t++) {
        g->moved += count_new(t->active, t->next_active);
        g->copied += count_new(t->standby, t->next_standby);
        t->active = t->next_active;
        t->standby = t->next_standby;
    }
}

static int setup(void **state)
{
    *state = test_calloc(1, sizeof(struct group));
    return 0;
}

static int teardown(void **state)
{
    arena_fini(&((struct group *)*state)->mem);
    test_free(*state);
    return 0;
}

// ---- promises

// There are fewer than 64 processes. Adds the task to its owner's count if it is stateful.
static void check_task(const struct group *g, int32_t task, bool is_stateful, int32_t *stateful)
{
    uint64_t all = 0, with_task = 0;
    int32_t owners = 0, copies = 0;
    for (int32_t i = 0; i < g->threads_n; i++) {
        bool owns = has(g->threads[i].active, task), copy = has(g->threads[i].standby, task);
        all |= 1ULL << g->processes[i];
        with_task |= (uint64_t)(owns || copy) << g->processes[i];
        owners += owns;
        copies += copy;
        stateful[i] += owns && is_stateful;
    }
    int32_t others = __builtin_popcountll(all) - 1;
    assert_int_equal(owners, 1);
    assert_int_equal(copies, !is_stateful ? 0 : g->standbys < others ? g->standbys : others);
    assert_int_equal(__builtin_popcountll(with_task), 1 + copies);
}

static void check(const struct group *g)
{
    int32_t stateful[THREADS_MAX] = {0}, task = 0;
    for (int32_t i = 0; i < g->subtopologies_n; i++) {
        for (int32_t k = 0; k < g->subtopologies[i].tasks; k++) {
            check_task(g, task++, g->subtopologies[i].is_stateful, stateful);
        }
    }
    for (int32_t i = 0; i < g->threads_n; i++) {
        for (int32_t k = 0; k < g->threads_n; k++) {
            assert_true(g->threads[i].active.n <= g->threads[k].active.n + 1);
            assert_true(stateful[i] <= stateful[k] + 1);
        }
    }
}

static void test_any_history_keeps_the_promises(void **state)
{
    struct group *g = *state;
    for (uint64_t seed = 1; seed <= 300; seed++) {
        struct rng rng = {seed};
        arena_reset(&g->mem);
        g->threads_n = 0;
        g->subtopologies_n = 1 + (int32_t)rng_below(&rng, 4);
        for (int32_t i = 0; i < g->subtopologies_n; i++) {
            g->subtopologies[i] = (struct kassign_subtopology){1 + (int32_t)rng_below(&rng, 12),
                                                               rng_below(&rng, 3) > 0};
        }
        for (int step = 0; step < 12; step++) {
            if (g->threads_n > 1 && rng_below(&rng, 3) == 0) {
                remove_thread(g, (int32_t)rng_below(&rng, (uint64_t)g->threads_n));
            } else {
                add_process(g, (int)rng_below(&rng, 6), 1 + (int)rng_below(&rng, 3));
            }
            g->standbys = rng_below(&rng, 4) ? g->standbys : (int32_t)rng_below(&rng, 4);
            assign(g);
            check(g);
            assign(g);
            assert_int_equal(g->moved + g->copied, 0);
        }
    }
}

// ---- what moves

static void test_a_new_thread_gets_its_share_of_each_subtopology(void **state)
{
    struct group *g = *state;
    g->subtopologies[g->subtopologies_n++] = (struct kassign_subtopology){2, true};
    g->subtopologies[g->subtopologies_n++] = (struct kassign_subtopology){6, true};
    add_process(g, 0, 1);
    assign(g);
    add_process(g, 1, 1);
    assign(g);
    assert_int_equal(g->threads[1].active.n, 4);
    assert_int_equal(has(g->threads[1].active, 0) + has(g->threads[1].active, 1), 1);
}

static void test_a_new_process_gets_tasks_although_no_thread_has_two(void **state)
{
    struct group *g = *state;
    g->subtopologies[g->subtopologies_n++] = (struct kassign_subtopology){4, true};
    add_process(g, 0, 4);
    assign(g);
    add_process(g, 1, 4);
    assign(g);
    assert_int_equal(g->threads[0].active.n + g->threads[1].active.n + g->threads[2].active.n +
                         g->threads[3].active.n,
                     2);
}

static void test_the_standbys_take_over(void **state)
{
    struct group *g = *state;
    g->subtopologies[g->subtopologies_n++] = (struct kassign_subtopology){12, true};
    g->standbys = 1;
    for (int i = 0; i < 3; i++) {
        add_process(g, i, 1);
    }
    assign(g);
    remove_thread(g, 2);
    struct kassign_thread before[] = {g->threads[0], g->threads[1]};
    assign(g);
    assert_int_equal(g->moved, 4);
    for (int i = 0; i < 2; i++) {
        for (int32_t k = 0; k < g->threads[i].active.n; k++) {
            int32_t task = g->threads[i].active.of[k];
            assert_true(has(before[i].active, task) || has(before[i].standby, task));
        }
    }
}

static void test_a_restarted_process_gets_the_tasks_on_its_disk(void **state)
{
    struct group *g = *state;
    int32_t on_disk[4];
    g->subtopologies[g->subtopologies_n++] = (struct kassign_subtopology){8, true};
    add_process(g, 0, 2);
    assign(g);
    on_disk[0] = g->threads[0].active.of[0];
    on_disk[1] = g->threads[0].active.of[1];
    on_disk[2] = g->threads[1].active.of[0];
    on_disk[3] = g->threads[1].active.of[1];
    add_process(g, 1, 2);
    g->threads[2].stored = (struct kassign_tasks){on_disk, 4}; // one thread reports them all
    assign(g);
    for (int i = 0; i < 4; i++) {
        assert_true(has(g->threads[2].active, on_disk[i]) || has(g->threads[3].active, on_disk[i]));
    }
}

static void test_a_large_group_moves_only_the_share_of_a_new_process(void **state)
{
    struct group *g = *state;
    while (g->subtopologies_n < SUBTOPOLOGIES_MAX) {
        g->subtopologies[g->subtopologies_n++] = (struct kassign_subtopology){1005, true};
    }
    g->standbys = 2;
    for (int i = 0; i < 200; i++) {
        add_process(g, i, 10);
    }
    assign(g);
    add_process(g, 200, 10);
    assign(g);
    assert_int_equal(g->moved, 100);
    assert_in_range(g->copied, 200, 300);
    for (int32_t i = 0; i < g->threads_n; i++) {
        assert_in_range(g->threads[i].active.n + g->threads[i].standby.n, 29, 31);
    }
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(test_any_history_keeps_the_promises),
        TEST(test_a_new_thread_gets_its_share_of_each_subtopology),
        TEST(test_a_new_process_gets_tasks_although_no_thread_has_two),
        TEST(test_the_standbys_take_over),
        TEST(test_a_restarted_process_gets_the_tasks_on_its_disk),
        TEST(test_a_large_group_moves_only_the_share_of_a_new_process),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
