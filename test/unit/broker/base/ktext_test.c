// SPDX-License-Identifier: Apache-2.0
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/base/text.h"

// Hashes and lengths as a JVM prints them for the same bytes.
static const struct {
    const char *text;
    int32_t hash;
    size_t length;
} texts[] = {
    {"", 0, 0},
    {"g1", 0xcaa, 2},
    {"Grüße", 0x4202477, 5},
    {"group-😀", 0x1e48bb71, 8},
    {"polygenelubricants", INT32_MIN, 18},
    {"\xff", 0xfffd, 1},
    {"a\xe2\x82", 97 * 31 + 0xfffd, 2},    // the start of a character, then the end
    {"\xe2\x82z", 0xfffd * 31 + 'z', 2},   // another character
    {"\xed\xa0\x80", 0xfffd, 1},           // half of a pair
    {"\xc0\x80", 0xfffd * 31 + 0xfffd, 2}, // a longer form than needed
    {"\xf5z", 0xfffd * 31 + 'z', 2},       // above the last character
};

static void test_texts_are_hashed_and_measured_as_in_java(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof(texts) / sizeof(*texts); i++) {
        struct slice s = slice_str(texts[i].text);
        assert_int_equal(ktext_hash(s), texts[i].hash);
        assert_int_equal(ktext_length(s), texts[i].length);
    }
}

static void test_the_partition_is_never_negative(void **state)
{
    (void)state;
    assert_int_equal(ktext_partition(SLICE_LIT("g1"), 50), 0xcaa % 50);
    assert_int_equal(ktext_partition(SLICE_LIT("group0"), 3), 2); // its hash is negative
    assert_int_equal(ktext_partition(SLICE_LIT("polygenelubricants"), 50), 0);
    assert_int_equal(ktext_partition(SLICE_LIT("zzzzzzz"), 1), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_texts_are_hashed_and_measured_as_in_java),
        cmocka_unit_test(test_the_partition_is_never_negative),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
