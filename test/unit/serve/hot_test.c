// SPDX-License-Identifier: Apache-2.0
//
// The busiest paths and clients: rates, the bound of the table, and how they fade.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "serve/hot.h"

static void steady_rates(void **state)
{
    (void)state;
    struct hot h = {0};
    struct slice key;
    double per_s;
    for (int second = 0; second < 60; second++) {
        for (int i = 0; i < 1600 / HOT_EVERY; i++) {
            hot_add(&h, SLICE_LIT("/busy"), HOT_EVERY);
        }
        for (int i = 0; i < 160 / HOT_EVERY; i++) {
            hot_add(&h, SLICE_LIT("/calm"), HOT_EVERY);
        }
        hot_fade(&h);
    }
    assert_true(hot_top(&h, 0, &key, &per_s));
    assert_true(slice_eq_str(key, "/busy"));
    assert_true(per_s > 1300 && per_s < 1700);
    assert_true(hot_top(&h, 1, &key, &per_s));
    assert_true(slice_eq_str(key, "/calm"));
    assert_false(hot_top(&h, 2, &key, &per_s));
    for (int second = 0; second < 120; second++) {
        hot_fade(&h);
    }
    assert_false(hot_top(&h, 0, &key, &per_s));
}

static void many_keys(void **state)
{
    (void)state;
    struct hot h = {0};
    struct slice key;
    double per_s;
    char name[2 * HOT_KEY_MAX];
    for (int i = 0; i < 20000; i++) {
        int n = snprintf(name, sizeof(name), "/%0250d", i);
        hot_add(&h, slice_of(name, (size_t)n), HOT_EVERY);
        if (i % 10 == 0) {
            hot_add(&h, SLICE_LIT("/frequent"), HOT_EVERY);
        }
    }
    assert_true(hot_top(&h, 0, &key, &per_s));
    bool found = false;
    for (size_t i = 0; hot_top(&h, i, &key, &per_s); i++) {
        assert_true(key.n <= HOT_KEY_MAX);
        found |= slice_eq_str(key, "/frequent");
    }
    assert_true(found);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(steady_rates), cmocka_unit_test(many_keys)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
