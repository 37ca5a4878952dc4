// SPDX-License-Identifier: Apache-2.0
//
// How long the pings of a callback that works keep a session.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "client/heartbeat.h"
#include "test/support/engine_rig.h"

static void test_long_work_keeps_the_session_and_endless_work_does_not(void **state)
{
    (void)state;
    struct erig *r = erig_connected((struct reeve_options){0});
    size_t pings = 0;
    struct mono now = r->now;
    for (; now.ns < engine_lost_at(r->e).ns; now = mono_add_ms(now, 100)) {
        pings += engine_pulse(r->e, now);
        assert_int_equal(engine_unsent(r->e, 0).n, 12 * pings);
    }
    assert_int_equal(pings, HEARTBEAT_PINGS_MAX);
    assert_in_range(mono_diff_ms(now, r->now), 3 * 6000, 4 * 6000);
    erig_free(r);
}

static void test_a_frozen_program_does_not_revive_its_session(void **state)
{
    (void)state;
    struct erig *r = erig_connected((struct reeve_options){0});
    assert_false(engine_pulse(r->e, engine_lost_at(r->e)));
    erig_free(r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_long_work_keeps_the_session_and_endless_work_does_not),
        cmocka_unit_test(test_a_frozen_program_does_not_revive_its_session),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
