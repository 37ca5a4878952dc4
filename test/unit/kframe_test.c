// SPDX-License-Identifier: Apache-2.0
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/coord/frame.h"

// With two partitions "a" belongs to the second one, and "b" to the first.
static void test_records_of_other_partitions_are_reported_once(void **state)
{
    (void)state;
    struct kframe f = {.topic = "state"};
    assert_true(kframe_resize(&f, 2));
    assert_true(kframe_begin_load(&f, 0));
    assert_true(kframe_belongs(&f, 0, SLICE_LIT("b")));
    assert_false(kframe_belongs(&f, 0, SLICE_LIT("a")));
    assert_false(kframe_belongs(&f, 0, SLICE_LIT("c")));
    kframe_end_load(&f, 0, true);
    assert_int_equal(f.actions_n, 1);
    assert_non_null(strstr(f.actions[0].say.text, "2 records in partition 0 of state"));
    assert_non_null(strstr(f.actions[0].say.text, "\"a\""));
    assert_int_equal(kframe_status(&f, SLICE_LIT("b")), KERR_NONE);
    assert_int_equal(kframe_status(&f, SLICE_LIT("a")), KERR_NOT_COORDINATOR);
    kframe_fini(&f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_records_of_other_partitions_are_reported_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
