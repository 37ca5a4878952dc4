// SPDX-License-Identifier: Apache-2.0
//
// How a struct index grows.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/index.h"

static void only_a_small_table_has_spare_buckets(void **state)
{
    (void)state;
    struct slab items;
    struct index x;
    slab_init(&items, sizeof(struct index_link));
    index_init(&x, &items, 0);
    for (uint32_t i = 0; i < 5000; i++) {
        uint32_t before = x.buckets;
        index_put(&x, slab_alloc(&items), i * 0x9e3779b9U);
        assert_true(x.buckets - before <= 4);
        assert_true(x.count > 1000 || x.buckets >= 4 * x.count);
    }
    assert_int_equal(x.buckets, x.count);
    index_check(&x);
    index_fini(&x);
    slab_fini(&items);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(only_a_small_table_has_spare_buckets)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
