// SPDX-License-Identifier: Apache-2.0
//
// The life of a broker under Kafka's controllers.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/cluster/observer/life.h"
#include "broker/wire/api.h"

enum { BEAT_MS = 2000, PATIENCE_MS = 60000, END = 100, EPOCH = 101 };

static const struct klife_view fit = {END, .is_current = true, .is_usable = true, .is_known = true};
static const struct klife_view fenced = {END, .is_current = true, .is_own = true,
                                         .is_fenced = true};
static const struct klife_view unfenced = {END, .is_current = true, .is_own = true};

static struct klife l;
static struct mono now;

static struct klife_out step(struct klife_event ev)
{
    struct klife_out out;
    ev.now = now;
    klife_step(&l, &ev, &out);
    return out;
}

static struct klife_out tell(enum klife_event_type type)
{
    return step((struct klife_event){.type = type});
}

static struct klife_out read_log(struct klife_view view)
{
    return step((struct klife_event){.type = KLIFE_READ, .view = view});
}

static struct klife_out answer(int16_t error, bool should_shut_down)
{
    return step(
        (struct klife_event){.type = KLIFE_ANSWER, .answer = {error, EPOCH, should_shut_down}});
}

static void join(int64_t previous_epoch, bool has_logs)
{
    l = (struct klife){.heartbeat_ms = BEAT_MS, .patience_ms = PATIENCE_MS};
    now = (struct mono){1};
    step((struct klife_event){.type = KLIFE_JOIN, .join = {previous_epoch, has_logs}});
}

// Returns how long it has waited.
static int64_t wait_for_timer(void)
{
    struct mono before = now;
    assert_true(klife_next(&l, before, &now));
    return mono_diff_ms(now, before);
}

static void reach(enum klife_state state)
{
    join(-1, true);
    if (l.state < state) {
        read_log(fit);
    }
    if (l.state < state) {
        assert_true(tell(KLIFE_MAY_SEND).registers);
        answer(0, false);
    }
    if (l.state < state) {
        assert_true(read_log(fenced).is_loaded);
    }
    if (l.state < state) {
        tell(KLIFE_RECOVERED);
    }
    if (l.state < state) {
        assert_true(read_log(unfenced).is_ready);
    }
    assert_int_equal(l.state, state);
}

static void test_nothing_is_shown_without_the_own_registration(void **state)
{
    (void)state;
    reach(KLIFE_REGISTERING);
    assert_false(read_log(fenced).publishes); // the response is still on its way
    reach(KLIFE_LOADING);
    assert_false(read_log(fit).publishes);
    assert_false(read_log((struct klife_view){.is_own = true}).publishes);
    assert_true(read_log(fenced).publishes);
    assert_false(read_log((struct klife_view){.is_own = true}).publishes);
    struct klife_out out = read_log(fit);
    assert_int_equal(out.failure, KLIFE_OUSTED);
    assert_false(out.publishes);
    assert_false(read_log(fenced).publishes);
}

static void test_a_cluster_is_judged_before_the_registration(void **state)
{
    (void)state;
    static const struct {
        int64_t previous_epoch;
        bool has_logs, is_known, is_usable, is_replaced;
        enum klife_failure failure;
    } cases[] = {{-1, true, true, true, true, KLIFE_REPLACED},
                 {-1, false, true, true, true, KLIFE_FINE}, // it is the successor
                 {END - 1, true, true, true, false, KLIFE_FINE},
                 {END, true, true, true, false, KLIFE_BEHIND},
                 {-1, false, false, true, false, KLIFE_FINE},
                 {-1, true, false, true, false, KLIFE_STRANGER},
                 {-1, true, true, false, false, KLIFE_UNUSABLE}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        join(cases[i].previous_epoch, cases[i].has_logs);
        struct klife_view v = {END, .is_known = cases[i].is_known, .is_usable = cases[i].is_usable,
                               .is_replaced = cases[i].is_replaced};
        assert_int_equal(read_log(v).failure, KLIFE_FINE);
        assert_false(tell(KLIFE_MAY_SEND).registers);
        v.is_current = true;
        assert_int_equal(read_log(v).failure, cases[i].failure);
        assert_int_equal(tell(KLIFE_MAY_SEND).registers, !cases[i].failure);
    }
}

static void test_a_registration_is_repeated_until_the_time_is_up(void **state)
{
    (void)state;
    reach(KLIFE_READING);
    now = mono_add_ms(now, PATIENCE_MS - 1);
    read_log((struct klife_view){0}); // a piece of a long snapshot
    now = mono_add_ms(now, PATIENCE_MS - 1);
    assert_int_equal(tell(KLIFE_TICK).failure, KLIFE_FINE);
    read_log(fit);
    int64_t waited_ms = 0;
    while (!tell(KLIFE_TICK).failure) {
        assert_true(tell(KLIFE_MAY_SEND).registers);
        answer(KERR_DUPLICATE_BROKER_REGISTRATION, false);
        assert_false(tell(KLIFE_MAY_SEND).registers);
        waited_ms += wait_for_timer();
    }
    assert_int_equal(waited_ms, PATIENCE_MS);
    assert_int_equal(l.error, KERR_DUPLICATE_BROKER_REGISTRATION);

    reach(KLIFE_REGISTERING);
    tell(KLIFE_MAY_SEND);
    assert_int_equal(answer(KERR_UNSUPPORTED_VERSION, false).failure, KLIFE_REFUSED);
}

static void test_it_asks_to_stay_fenced_however_long_the_logs_take(void **state)
{
    (void)state;
    reach(KLIFE_RECOVERING);
    for (int i = 0; i < 2 * PATIENCE_MS / BEAT_MS; i++) {
        assert_int_equal(tell(KLIFE_TICK).failure, KLIFE_FINE);
        assert_true(tell(KLIFE_MAY_SEND).wants_fence);
        answer(0, false);
        assert_int_equal(wait_for_timer(), BEAT_MS);
    }
    tell(KLIFE_MAY_SEND);
    tell(KLIFE_RECOVERED); // while that heartbeat is in flight
    assert_false(tell(KLIFE_MAY_SEND).beats);
    answer(0, false);
    struct klife_out out = tell(KLIFE_MAY_SEND);
    assert_true(out.beats);
    assert_false(out.wants_fence);
    assert_false(read_log(fenced).is_ready);
    assert_true(read_log(unfenced).is_ready);
    assert_false(read_log(unfenced).is_ready);
}

static void test_it_outlives_the_controllers_but_not_its_registration(void **state)
{
    (void)state;
    reach(KLIFE_SERVING);
    for (int64_t ms = 0; ms < 2 * PATIENCE_MS; ms += wait_for_timer()) {
        assert_int_equal(tell(KLIFE_TICK).failure, KLIFE_FINE);
        assert_true(tell(KLIFE_MAY_SEND).beats);
        answer(ms % 3 ? KERR_NETWORK_EXCEPTION : KERR_NOT_CONTROLLER, false);
    }
    tell(KLIFE_MAY_SEND);
    answer(0, false);
    assert_true(read_log(fenced).was_fenced);
    assert_false(read_log(fenced).was_fenced);
    assert_true(tell(KLIFE_MAY_SEND).beats);
    assert_int_equal(answer(KERR_STALE_BROKER_EPOCH, false).failure, KLIFE_OUSTED);
    assert_true(tell(KLIFE_RESIGN).may_stop);
}

static void test_a_stop_waits_for_the_controller_only_if_the_broker_may_lead(void **state)
{
    (void)state;
    for (enum klife_state s = KLIFE_READING; s <= KLIFE_SERVING; s++) {
        reach(s);
        assert_int_equal(tell(KLIFE_RESIGN).may_stop, s < KLIFE_UNFENCING);
        if (s >= KLIFE_UNFENCING) {
            assert_true(tell(KLIFE_MAY_SEND).wants_shutdown);
            assert_false(answer(0, false).may_stop);
            assert_true(wait_for_timer() < BEAT_MS / 10);
            assert_true(tell(KLIFE_MAY_SEND).wants_shutdown);
            assert_false(read_log(fenced).was_fenced);
            assert_true(answer(0, true).may_stop);
        }
        tell(KLIFE_RECOVERED);
        assert_false(klife_wants_to_send(&l, mono_add_ms(now, BEAT_MS)));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_nothing_is_shown_without_the_own_registration),
        cmocka_unit_test(test_a_cluster_is_judged_before_the_registration),
        cmocka_unit_test(test_a_registration_is_repeated_until_the_time_is_up),
        cmocka_unit_test(test_it_asks_to_stay_fenced_however_long_the_logs_take),
        cmocka_unit_test(test_it_outlives_the_controllers_but_not_its_registration),
        cmocka_unit_test(test_a_stop_waits_for_the_controller_only_if_the_broker_may_lead),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
