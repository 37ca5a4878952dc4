// SPDX-License-Identifier: Apache-2.0
//
// AlterLink, when another command comes between its checks and its write.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/replication/link/alter.h"
#include "broker/server/parts.h"
#include "test/support/kbroker_rig.h"

static void on_done(struct kalter_link *op)
{
    *(bool *)op->owner = true;
}

static void pass_a_while(struct krig *r)
{
    for (int i = 0; i < 5; i++) {
        krig_pass_ms(r, 100);
    }
}

static const struct kcluster_change *next_write(struct krig *r)
{
    while (r->asks_n && r->asks[0]->type != KCLUSTER_CONFIGURE_ENTITY) {
        krig_drop_ask(r);
    }
    assert_true(r->asks_n > 0);
    return r->asks[0];
}

static void answer_write(struct krig *r, int16_t error)
{
    next_write(r);
    krig_answer_ask(r, error, 0);
    pass_a_while(r);
}

static void test_a_command_checks_again_and_stores_one_goal(void **state)
{
    (void)state;
    struct krig *r = krig_new("");
    struct kcluster_setting keys[] = {{SLICE_LIT(KLINK_CLIENT), SLICE_LIT("unused")},
                                      {SLICE_LIT(KLINK_CLUSTER_ID), SLICE_LIT("source")},
                                      {SLICE_LIT(KLINK_PAUSED), SLICE_LIT("true")},
                                      {SLICE_LIT(KLINK_SERIAL), SLICE_LIT("7")}};
    krig_tell_entity(r, KLINKS_FOLDER "dr", keys, 3);
    bool is_done = false;
    struct alter_link_request q = {.name = SLICE_LIT("dr"), .action = KLINK_FAILOVER};
    struct kalter_link op = {.request = &q, .mem = &r->mem, .done = on_done, .owner = &is_done};
    assert_true(kalter_link_begin(&r->b->keeper, &op));
    pass_a_while(r);
    assert_true(slice_eq_str(next_write(r)->expected.value, "source"));

    krig_tell_entity(r, KLINKS_FOLDER "dr", keys, 4);
    answer_write(r, KERR_INVALID_UPDATE_VERSION);
    assert_false(is_done);
    const struct kcluster_change *c = next_write(r);
    struct kconfig written = {c->topic.settings, c->topic.settings_n};
    assert_true(slice_eq_str(c->expected.value, "7"));
    assert_true(slice_eq_str(kconfig_own(written, SLICE_LIT(KLINK_PAUSED)), "true"));
    assert_int_equal(
        klink_goal_read(kconfig_own(written, SLICE_LIT(KLINK_GOAL KLINK_GOAL_ALL))).aim,
        KLINK_AIM_END);
    answer_write(r, KERR_NONE);
    assert_true(is_done);
    assert_int_equal(op.response.error_code, KERR_NONE);
    krig_free(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_command_checks_again_and_stores_one_goal),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
