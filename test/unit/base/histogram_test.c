// SPDX-License-Identifier: Apache-2.0
//
// Summaries, and histograms compared with the sorted values: a percentile is never too small, and
// too large by less than one cell. Merging histograms gives the same as one histogram of all
// values.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/histogram.h"
#include "base/rng.h"

static const int64_t quantiles[] = {1, 10, 500, 900, 950, 990, 999, 1000};
enum { QUANTILES = sizeof(quantiles) / sizeof(*quantiles), VALUES = 20000 };

static void a_summary_keeps_the_least_and_the_most(void **state)
{
    (void)state;
    struct summary s = {0}, none = {0};
    assert_true(summary_mean(&s) == 0);
    summary_add(&s, 5);
    summary_add(&s, 7);
    summary_add(&s, -1);
    summary_merge(&s, &none);
    assert_int_equal(s.n, 3);
    assert_int_equal(s.sum, 11);
    assert_int_equal(s.min, -1);
    assert_int_equal(s.max, 7);
    summary_merge(&none, &s);
    assert_int_equal(none.min, -1);
}

static int ascending(const void *a, const void *b)
{
    int64_t x = *(const int64_t *)a;
    int64_t y = *(const int64_t *)b;
    return (x > y) - (x < y);
}

static void check_quantiles(const struct histogram *h, int64_t *v)
{
    qsort(v, VALUES, sizeof(*v), ascending);
    for (size_t i = 0; i < QUANTILES; i++) {
        int64_t want = v[VALUES * quantiles[i] / 1000 - 1];
        int64_t got = histogram_quantile(h, quantiles[i]);
        assert_in_range(got, want, want + want / 128);
    }
    assert_int_equal(h->all.n, VALUES);
    assert_int_equal(h->all.max, v[VALUES - 1]);
}

static void quantiles_are_those_of_the_sorted_values(void **state)
{
    (void)state;
    static int64_t v[VALUES];
    static struct histogram all, one, other;
    struct rng r = {1};
    for (int bits = 4; bits <= HISTOGRAM_VALUE_BITS; bits++) {
        all = one = other = (struct histogram){0};
        for (int i = 0; i < VALUES; i++) {
            v[i] = (int64_t)rng_below(&r, 1ull << bits);
            histogram_add(&all, v[i]);
            histogram_add(i % 3 == 0 ? &one : &other, v[i]);
        }
        check_quantiles(&all, v);
        histogram_merge(&one, &other);
        check_quantiles(&one, v);
        assert_int_equal(one.all.sum, all.all.sum);
    }
}

// Checks each power of two and its neighbours.
static void cells_have_no_gaps(void **state)
{
    (void)state;
    for (int bit = 1; bit < HISTOGRAM_VALUE_BITS; bit++) {
        for (int64_t step = -1; step <= 1; step++) {
            int64_t v = (INT64_C(1) << bit) + step;
            struct histogram h = {0};
            histogram_add(&h, v);
            histogram_add(&h, INT64_C(1) << (HISTOGRAM_VALUE_BITS - 1));
            assert_in_range(histogram_quantile(&h, 500), v, v + v / 128);
        }
    }
}

static void few_values(void **state)
{
    (void)state;
    struct histogram h = {0};
    assert_int_equal(histogram_quantile(&h, 999), 0);
    histogram_add(&h, 1000);
    // The largest value, not the end of its cell.
    assert_int_equal(histogram_quantile(&h, 500), 1000);
    assert_int_equal(histogram_quantile(&h, 999), 1000);
    histogram_add(&h, 3);
    assert_int_equal(histogram_quantile(&h, 500), 3);
    assert_int_equal(histogram_quantile(&h, 501), 1000);
}

static void values_out_of_range_count(void **state)
{
    (void)state;
    struct histogram h = {0};
    histogram_add(&h, -5);
    histogram_add(&h, INT64_MAX);
    assert_int_equal(histogram_quantile(&h, 500), 0);
    assert_int_equal(histogram_quantile(&h, 1000), INT64_MAX);
    assert_int_equal(h.all.min, -5);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_summary_keeps_the_least_and_the_most),
        cmocka_unit_test(quantiles_are_those_of_the_sorted_values),
        cmocka_unit_test(cells_have_no_gaps),
        cmocka_unit_test(few_values),
        cmocka_unit_test(values_out_of_range_count),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
