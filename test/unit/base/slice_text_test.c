// SPDX-License-Identifier: Apache-2.0
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/slice_text.h"

static void test_numbers_have_only_digits_and_a_bound(void **state)
{
    (void)state;
    const char *wrong[] = {NULL, "", "+1", "-1", " 1", "1 ", "9223372036854775808"};
    int64_t v = 7;
    for (size_t i = 0; i < sizeof(wrong) / sizeof(*wrong); i++) {
        assert_false(slice_number(slice_str(wrong[i]), INT64_MAX, &v));
    }
    assert_false(slice_number(SLICE_LIT("4"), 3, &v));
    assert_int_equal(v, 7);
    assert_true(slice_number(SLICE_LIT("09223372036854775807"), INT64_MAX, &v));
    assert_int_equal(v, INT64_MAX);
}

static void test_fields_can_be_empty(void **state)
{
    (void)state;
    struct slice rest = SLICE_LIT("a,, b");
    assert_true(slice_eq_str(slice_cut(&rest, ','), "a"));
    assert_true(slice_eq_str(slice_cut(&rest, ','), ""));
    assert_true(slice_eq_str(slice_cut(&rest, ','), " b"));
    assert_int_equal(rest.n, 0);
}

static void test_a_swap_is_one_edit(void **state)
{
    (void)state;
    assert_int_equal(slice_distance(SLICE_LIT("TICKTMIE"), "tickTime"), 1);
    assert_int_equal(slice_distance(SLICE_LIT("ickTimes"), "tickTime"), 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_numbers_have_only_digits_and_a_bound),
                                       cmocka_unit_test(test_fields_can_be_empty),
                                       cmocka_unit_test(test_a_swap_is_one_edit)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
