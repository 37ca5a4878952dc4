// SPDX-License-Identifier: Apache-2.0
//
// AlterLink, when the cluster refuses a write.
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

static void answer_write(struct krig *r, int16_t error)
{
    while (r->asks_n && r->asks[0]->type != KCLUSTER_CONFIGURE_ENTITY) {
        krig_drop_ask(r);
    }
    krig_answer_ask(r, error, 0);
    pass_a_while(r);
}

// The link has no mirrors, so the promotion needs no source, and writes only the pause.
static void test_a_repeated_promotion_keeps_its_warnings(void **state)
{
    (void)state;
    struct krig *r = krig_new("");
    struct kcluster_setting keys[] = {{SLICE_LIT(KLINK_CLIENT), SLICE_LIT("unused")},
                                      {SLICE_LIT(KLINK_CLUSTER_ID), SLICE_LIT("source")},
                                      {SLICE_LIT(KLINK_PAUSED), SLICE_LIT("true")}};
    krig_tell_entity(r, KLINKS_FOLDER "dr", keys, 3);
    bool is_done = false;
    struct alter_link_request q = {.name = SLICE_LIT("dr"), .action = KLINK_PROMOTE};
    struct kalter_link op = {.request = &q, .mem = &r->mem, .done = on_done, .owner = &is_done};
    assert_true(kalter_link_begin(&r->b->keeper, &op));
    klink_trouble(&op.work->job, "a group is ahead"); // as the last copy of the groups does
    pass_a_while(r);

    answer_write(r, KERR_INVALID_UPDATE_VERSION);
    assert_false(is_done);
    answer_write(r, KERR_NONE);
    assert_true(is_done);
    assert_int_equal(op.response.error_code, KERR_NONE);
    assert_int_equal(op.response.warnings_n, 1);
    assert_true(slice_eq_str(op.response.warnings[0], "a group is ahead"));
    krig_free(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_repeated_promotion_keeps_its_warnings),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
