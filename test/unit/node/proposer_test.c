// SPDX-License-Identifier: Apache-2.0
//
// The deadline of a session that a standalone server renews with a shorter timeout.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/endian.h"
#include "test/support/node_rig.h"

enum { LONG_MS = 4000, SHORT_MS = 400 };

static void expect_lifetime(bool restarts, int64_t ms)
{
    struct nrig *r = nrig_new(1, 0, 0, NULL);
    const struct session_table *sessions = tree_sessions_const(r->n->storage.tree);
    uint32_t conn = nrig_client(r, LONG_MS);
    struct work renewal = {.session = (int64_t)be64_get(nrig_sent(r, conn).p + 12),
                           .timeout_ms = SHORT_MS};
    nrig_hang_up(r, conn);
    if (restarts) {
        proposer_begin(&r->n->proposer);
    }
    assert_true(proposer_renew(&r->n->proposer, &renewal));
    assert_true(proposer_renew(&r->n->proposer, &renewal)); // the response was lost
    nrig_pass(r, ms);
    assert_true(session_get(sessions, renewal.session, NULL));
    nrig_pass(r, 2 * NRIG_TICK_MS);
    assert_false(session_get(sessions, renewal.session, NULL));
    nrig_free(&r);
}

static void a_timeout_that_the_client_has_chosen_applies_at_once(void **state)
{
    (void)state;
    expect_lifetime(false, SHORT_MS);
}

static void a_restart_with_lower_limits_brings_no_deadline_forward(void **state)
{
    (void)state;
    expect_lifetime(true, LONG_MS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_timeout_that_the_client_has_chosen_applies_at_once),
        cmocka_unit_test(a_restart_with_lower_limits_brings_no_deadline_forward),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
