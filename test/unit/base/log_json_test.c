// SPDX-License-Identifier: Apache-2.0
//
// A log line as JSON stays one valid object, whatever bytes its values have.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/log_json.h"
#include "base/utf8.h"

static void test_text_stays_text(void **state)
{
    (void)state;
    char line[LOG_JSON_MAX];
    const struct log_field v[] = {
        {"absent", SLICE_NULL},
        {"empty", SLICE_LIT("")},
        {"text", SLICE_LIT("\"}\n\\\0\x1b\xff\xc3\xa9\xe2\x80\xa8\xed\xa0\x80")}};
    struct slice got = slice_of(line, log_json_fmt(line, v, 3));
    assert_true(slice_eq_str(got, "{\"empty\":\"\",\"text\":\"\\\"}\\u000a\\\\\\u0000\\u001b"
                                  "\xef\xbf\xbd\xc3\xa9\\u2028\xef\xbf\xbd\xef\xbf\xbd\xef\xbf\xbd"
                                  "\"}\n"));
}

static void test_only_long_values_are_cut(void **state)
{
    (void)state;
    static const struct slice end = SLICE_LIT("...\",\"last\":\"short\"}\n");
    static uint8_t bytes[3 * LOG_JSON_MAX];
    char line[LOG_JSON_MAX];
    for (int byte = 0; byte < 256; byte++) {
        memset(bytes, byte, sizeof(bytes));
        struct slice all = slice_of(bytes, sizeof(bytes));
        const struct log_field v[] = {{"a", all}, {"b", all}, {"last", SLICE_LIT("short")}};
        struct slice got = slice_of(line, log_json_fmt(line, v, 3));
        assert_in_range(got.n, LOG_JSON_MAX / 2, LOG_JSON_MAX);
        assert_true(utf8_is_valid(got));
        assert_true(slice_eq(slice_skip(got, got.n - end.n), end));
        assert_null(memchr(line, '\n', got.n - 1));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_text_stays_text),
        cmocka_unit_test(test_only_long_values_are_cut),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
