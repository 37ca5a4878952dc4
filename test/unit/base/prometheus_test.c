// SPDX-License-Identifier: Apache-2.0
//
// The text format of Prometheus.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/prometheus.h"

static struct buf b;

static void expect(const char *text)
{
    buf_put_u8(&b, 0);
    assert_string_equal((const char *)b.p, text);
    buf_fini(&b);
}

static void numbers(void **state)
{
    (void)state;
    struct prom p = {.b = &b};
    prom_gauge(&p, "a", NULL, 12345678);
    prom_counter(&p, "b", "What b is.", 1.5);
    expect("# HELP a a\n# TYPE a gauge\na 12345678.0\n"
           "# HELP b What b is.\n# TYPE b counter\nb 1.5\n");
    buf_fmt(&b, "x{");
    prom_put_label(&b, "k", SLICE_LIT("a\"b\\c\nd"));
    expect("x{k=\"a\\\"b\\\\c\\nd\",");
}

static void labels(void **state)
{
    (void)state;
    assert_true(prom_is_label(SLICE_LIT("")));
    assert_true(prom_is_label(SLICE_LIT("gr\xc3\xbcn\n\"\xf0\x9f\x98\x80")));
    assert_false(prom_is_label(SLICE_LIT("a\xff")));
    assert_false(prom_is_label(SLICE_LIT("a\xc3")));
    assert_false(prom_is_label(SLICE_LIT("a\x1b")));
    assert_false(prom_is_label(SLICE_LIT("a\xc2\x9b")));
    assert_false(prom_is_label(SLICE_LIT("a\0b")));
    assert_false(prom_is_label(SLICE_LIT("\xed\xa0\x80")));
    prom_put_number(&b, INT64_MIN);
    prom_put_number(&b, 0);
    expect("-92233720368547758080");
}

static void summaries(void **state)
{
    (void)state;
    struct prom p = {.b = &b};
    struct summary none = {0}, same = {2, 10, 5, 5}, mixed = {2, 10, 1, 9};
    prom_summary(&p, "s", &none, NULL, 1, false);
    expect("# HELP s s\n# TYPE s summary\ns{quantile=\"0.5\",} NaN\ns_count 0.0\ns_sum 0.0\n");
    prom_summary(&p, "s", &same, NULL, 1, false);
    expect("# HELP s s\n# TYPE s summary\ns{quantile=\"0.5\",} 5.0\ns_count 2.0\ns_sum 10.0\n");
    prom_summary(&p, "s", &mixed, NULL, 1, false);
    expect("# HELP s s\n# TYPE s summary\ns{quantile=\"0.5\",} NaN\ns_count 2.0\ns_sum 10.0\n");
    struct histogram *h = calloc(1, sizeof(*h));
    for (int i = 1; i <= 100; i++) {
        histogram_add(h, i);
    }
    prom_summary(&p, "s", &h->all, h, 0.1, true);
    expect("# HELP s s\n# TYPE s summary\ns{quantile=\"0.5\",} 5.0\ns{quantile=\"0.9\",} 9.0\n"
           "s{quantile=\"0.99\",} 9.9\ns_count 100.0\ns_sum 505.0\n");
    free(h);
}

static void histograms(void **state)
{
    (void)state;
    struct prom p = {.b = &b};
    struct histogram *h = calloc(1, sizeof(*h));
    histogram_add(h, 0);
    histogram_add(h, 1); // 1 ms to 2 ms
    histogram_add(h, 30000);
    prom_histogram(&p, "h", "H.", h, 0.001, true);
    buf_put_u8(&b, 0);
    const char *text = (const char *)b.p;
    assert_null(strstr(text, "le=\"0.0005\""));
    assert_non_null(strstr(text, "# TYPE h histogram\nh_bucket{le=\"0.001\",} 1.0\n"
                                 "h_bucket{le=\"0.002\",} 2.0\nh_bucket{le=\"0.005\",} 2.0\n"));
    assert_non_null(strstr(text, "h_bucket{le=\"10.0\",} 2.0\nh_bucket{le=\"+Inf\",} 3.0\n"
                                 "h_count 3.0\nh_sum 30.001\n"));
    buf_fini(&b);
    free(h);
}

static void some_families(void **state)
{
    (void)state;
    struct prom p = {.b = &b, .only = SLICE_LIT("ab_count\nc\n")};
    prom_gauge(&p, "a", NULL, 1);
    prom_gauge(&p, "ab", NULL, 1);
    prom_gauge(&p, "c", NULL, 1);
    expect("# HELP ab ab\n# TYPE ab gauge\nab 1.0\n# HELP c c\n# TYPE c gauge\nc 1.0\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(numbers), cmocka_unit_test(labels),
                                       cmocka_unit_test(summaries), cmocka_unit_test(histograms),
                                       cmocka_unit_test(some_families)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
