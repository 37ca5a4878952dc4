// SPDX-License-Identifier: Apache-2.0
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "base/rng.h"

#include "base/crc32c.c" // both ways are looked at, whatever this processor has

static void test_known_sum(void **state)
{
    (void)state;
    assert_int_equal(crc32c(0, SLICE_LIT("123456789")), 0xe3069283);
    assert_int_equal(crc32c(0, SLICE_LIT("")), 0);
}

static void test_both_ways_agree_in_any_pieces(void **state)
{
    (void)state;
    struct rng rng = {7};
    uint8_t bytes[10000]; // several rounds of three stripes
    for (size_t i = 0; i < sizeof(bytes); i++) {
        bytes[i] = (uint8_t)rng_below(&rng, 256);
    }
    for (int i = 0; i < 2000; i++) {
        size_t from = rng_below(&rng, 16), n = rng_below(&rng, sizeof(bytes) - 16);
        size_t cut = rng_below(&rng, n + 1);
        uint32_t whole = crc32c(0, slice_of(bytes + from, n));
        uint32_t half = crc32c(0, slice_of(bytes + from, cut));
        assert_int_equal(whole, crc32c(half, slice_of(bytes + from + cut, n - cut)));
        assert_int_equal(whole, (uint32_t)~by_table(~0u, bytes + from, n));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_known_sum),
                                       cmocka_unit_test(test_both_ways_agree_in_any_pieces)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
