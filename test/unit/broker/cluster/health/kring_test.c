// SPDX-License-Identifier: Apache-2.0
//
// The rings of a whole cluster: how many heartbeats they send, and when they have evidence.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/mem.h"
#include "broker/cluster/health/ring.h"

enum { T = KDETECTOR_TICKS, BROKERS_MAX = 200, SOME = 30, VICTIM = 10 };

static struct broker {
    struct kring ring;
    struct kring_member of[BROKERS_MAX];
    struct kring_tick next;
    struct kdetector_status status;
    bool is_frozen;
} *all;
static int32_t n, heartbeats;

// A broker of an earlier release asks everybody, and knows no alarms.
static void tick_one(struct broker *b)
{
    for (int32_t i = 0; i < n; i++) {
        b->of[i].is_needed |= !b->status.raises_alarms;
    }
    kring_on_tick(&b->ring, b->next);
    b->next = (struct kring_tick){0};
    for (int32_t i = 0; i < n; i++) {
        heartbeats += b->of[i].is_asked;
        if (b->of[i].is_asked && !all[i].is_frozen) {
            kalarm_add(&all[i].next.heard,
                       b->status.raises_alarms ? b->ring.alarm : (struct kalarm){0});
            kdetector_on_response(&b->of[i].detector, all[i].status);
        }
    }
}

static void pass(int32_t ticks)
{
    for (int32_t i = 0; i < ticks * n; i++) {
        if (!all[i % n].is_frozen) {
            tick_one(&all[i % n]);
        }
    }
}

// The brokers with ids below `old` are of an earlier release.
static void begin(int32_t brokers, int32_t old)
{
    n = brokers;
    all = mem_zalloc((size_t)n * sizeof(*all));
    for (int32_t by = 0; by < n; by++) {
        all[by].ring.self = by;
        all[by].status.raises_alarms = by >= old;
        for (int32_t of = 0; of < n; of++) {
            all[by].of[of].detector = kdetector_of(of, 1);
            if (of != by) {
                kring_put(&all[by].ring, &all[by].of[of]);
            }
        }
    }
    pass(T);
}

static void end(void)
{
    for (int32_t i = 0; i < n; i++) {
        kring_fini(&all[i].ring);
    }
    mem_free(all);
}

static int32_t accusers(int32_t of)
{
    int32_t count = 0;
    for (int32_t i = 0; i < n; i++) {
        count += kdetector_sighting(&all[i].of[of].detector).evidence != KEVIDENCE_NONE;
    }
    return count;
}

static void expect_rest(void)
{
    heartbeats = 0;
    pass(T);
    assert_in_range(heartbeats, 2 * T * n, (2 * T + 2) * n);
}

// Those that tick before the first watcher hear its alarm in their next tick.
static void expect_detection(int32_t victims, int32_t ticks)
{
    for (int32_t i = 0; i < victims; i++) {
        all[VICTIM + i].is_frozen = true;
    }
    pass(ticks - 1);
    for (int32_t i = 0; i < n; i++) {
        assert_int_equal(accusers(i), 0);
    }
    pass(2);
    for (int32_t i = 0; i < n; i++) {
        assert_int_equal(accusers(i), all[i].is_frozen ? n - victims : 0);
        all[i].is_frozen = false;
    }
    pass(T);
}

static void test_heartbeats_do_not_grow_with_the_cluster(void **state)
{
    (void)state;
    for (int32_t brokers = 3; brokers <= BROKERS_MAX; brokers *= 2) {
        begin(brokers, 0);
        expect_rest();
        end();
    }
}

static void test_all_miss_frozen_brokers_after_one_timeout(void **state)
{
    (void)state;
    begin(SOME, 0);
    for (int32_t victims = 1; victims < SOME / 2; victims++) {
        expect_detection(victims, T);
        expect_rest();
    }
    end();
}

static void test_brokers_of_an_earlier_release_leave_no_gap(void **state)
{
    (void)state;
    for (int32_t old = 1; old < SOME; old++) {
        begin(SOME, old);
        expect_detection(1, T);
        end();
    }
}

static void test_all_hear_of_a_hanging_disk_at_once(void **state)
{
    (void)state;
    begin(SOME, 0);
    all[VICTIM].status.is_unwell = all[VICTIM].next.has_changed = true;
    pass(2);
    assert_int_equal(accusers(VICTIM), SOME - 1);
    all[VICTIM].status.is_unwell = false;
    pass(1);
    assert_int_equal(accusers(VICTIM), 0);
    end();
}

static void test_all_hear_of_a_broker_whose_alarm_is_lost(void **state)
{
    (void)state;
    begin(SOME, 0);
    all[VICTIM].status.is_cut_off = true;
    pass(3);
    for (int32_t i = 0; i < n; i++) {
        assert_true(i == VICTIM || all[i].of[VICTIM].detector.status.is_cut_off);
    }
    end();
}

static void test_a_busy_broker_gets_three_timeouts(void **state)
{
    (void)state;
    begin(SOME, 0);
    all[VICTIM].status.is_busy = all[VICTIM].next.has_changed = true;
    pass(T);
    expect_rest();
    expect_detection(1, 3 * T);
    all[VICTIM].status.is_busy = false;
    all[VICTIM].next.has_changed = true;
    pass(T);
    expect_detection(1, T);
    end();
}

static void test_busy_watchers_hide_no_broker_that_fails_with_them(void **state)
{
    (void)state;
    begin(SOME, 0);
    for (int32_t i = VICTIM - 2; i < VICTIM; i++) {
        all[i].status.is_busy = all[i].next.has_changed = true;
    }
    pass(T);
    all[VICTIM - 2].is_frozen = all[VICTIM - 1].is_frozen = all[VICTIM].is_frozen = true;
    pass(T + 2);
    assert_int_equal(accusers(VICTIM), SOME - 3);
    assert_int_equal(accusers(VICTIM - 1), 0);
    end();
}

static void test_the_other_end_of_a_broken_link_follows_soon(void **state)
{
    (void)state;
    begin(SOME, 0);
    all[VICTIM].is_frozen = all[0].of[VICTIM].misses_self = true;
    for (int32_t i = 0; i < 3; i++) {
        assert_int_equal(accusers(VICTIM), 0);
        tick_one(&all[0]);
    }
    assert_int_equal(accusers(VICTIM), 1);
    end();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_heartbeats_do_not_grow_with_the_cluster),
        cmocka_unit_test(test_all_miss_frozen_brokers_after_one_timeout),
        cmocka_unit_test(test_brokers_of_an_earlier_release_leave_no_gap),
        cmocka_unit_test(test_all_hear_of_a_hanging_disk_at_once),
        cmocka_unit_test(test_all_hear_of_a_broker_whose_alarm_is_lost),
        cmocka_unit_test(test_a_busy_broker_gets_three_timeouts),
        cmocka_unit_test(test_busy_watchers_hide_no_broker_that_fails_with_them),
        cmocka_unit_test(test_the_other_end_of_a_broken_link_follows_soon),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
