// SPDX-License-Identifier: Apache-2.0
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/hex.h"
#include "base/utf8.h"

static void test_each_character_returns_from_utf8(void **state)
{
    (void)state;
    for (unsigned c = 0; c <= 0x10ffff; c++) {
        uint8_t bytes[4];
        struct slice s = slice_of(bytes, utf8_encode(bytes, c));
        unsigned decoded = 0;
        assert_int_equal(utf8_decode(s, &decoded), s.n);
        assert_int_equal(decoded, c);
        assert_true(utf8_is_decodable(s));
        assert_int_equal(utf8_is_valid(s), c < 0xd800 || c > 0xdfff);
        assert_int_equal(utf8_len(slice_head(s, s.n - 1)), 0);
    }
}

static void test_malformed_utf8_is_refused(void **state)
{
    (void)state;
    const char *texts[] = {
        "a\x80", "\xc1\xbf", "\xe0\x9f\xbf", "\xf0\x8f\xbf\xbf", "\xf4\x90\x80\x80", "\xc3("};
    for (size_t i = 0; i < sizeof(texts) / sizeof(*texts); i++) {
        assert_false(utf8_is_valid(slice_str(texts[i])));
        assert_false(utf8_is_decodable(slice_str(texts[i])));
    }
}

static void test_hex_numbers_and_bytes(void **state)
{
    (void)state;
    assert_int_equal(hex_number(SLICE_LIT("007fffffffFFFFFFFF")), INT64_MAX);
    assert_int_equal(hex_number(SLICE_LIT("8000000000000000")), -1);
    assert_int_equal(hex_number(SLICE_LIT("")), -1);
    uint8_t bytes[2];
    char text[5] = "";
    size_t n;
    assert_false(hex_decode(bytes, &n, SLICE_LIT("0aF")));
    assert_false(hex_decode(bytes, &n, SLICE_LIT("0g")));
    assert_true(hex_decode(bytes, &n, SLICE_LIT("0aF9")));
    hex_encode(text, slice_of(bytes, n));
    assert_string_equal(text, "0af9");
}

static void test_malformed_escapes_of_urls_stay(void **state)
{
    (void)state;
    char text[] = "%2B+%%41%4";
    text[hex_unescape(text, slice_str(text), true)] = '\0';
    assert_string_equal(text, "+ %A%4");
    text[hex_unescape(text, slice_str(text), false)] = '\0';
    assert_string_equal(text, "+ %A%4");
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_each_character_returns_from_utf8),
                                       cmocka_unit_test(test_malformed_utf8_is_refused),
                                       cmocka_unit_test(test_hex_numbers_and_bytes),
                                       cmocka_unit_test(test_malformed_escapes_of_urls_stay)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
