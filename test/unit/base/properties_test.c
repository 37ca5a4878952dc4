// SPDX-License-Identifier: Apache-2.0
//
// Java's properties format: the meaning of a text, and that written values are read back the same,
// also by Java's encoding. The written forms were checked with java.util.Properties of Java 17.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/properties.h"

static const char *text_of(struct buf *b)
{
    buf_put_u8(b, 0);
    b->n--;
    return (const char *)b->p;
}

static void test_rules(void **state)
{
    (void)state;
    static const char text[] = "! a comment\n"
                               "  a = b \t\r\n"
                               "\n"
                               "c:d\r"
                               "e f g\n"
                               "g=one\\\n"
                               "   two\n"
                               "h\\=i=\\u00e9\\t\\q\n"
                               "j\n"
                               "# no \\\n"
                               "k=v\\\\\n"
                               "l=end\\";
    static const char *const want[][2] = {
        {"a", "b"}, {"c", "d"},   {"e", "f g"}, {"g", "onetwo"}, {"h=i", "\xc3\xa9\tq"},
        {"j", ""},  {"k", "v\\"}, {"l", "end"}};
    static const unsigned lines[] = {2, 4, 5, 6, 8, 9, 11, 12};
    struct properties p;
    properties_init(&p, slice_str(text));
    enum err e;
    for (size_t i = 0; i < sizeof(want) / sizeof(want[0]); i++) {
        assert_true(properties_next(&p, &e));
        assert_string_equal(text_of(&p.key), want[i][0]);
        assert_string_equal(text_of(&p.value), want[i][1]);
        assert_int_equal(p.line, lines[i]);
    }
    assert_false(properties_next(&p, &e));
    assert_int_equal(e, ERR_OK);
    properties_fini(&p);
}

static void test_java_reads_each_byte_as_a_character(void **state)
{
    (void)state;
    struct properties p;
    enum err e;
    properties_init(&p, SLICE_LIT("a=z\xc3\xb6\\u20ac\nb=\\ud83d\\ude00 \\ud83d\\u0041\n"));
    assert_true(properties_next(&p, &e));
    assert_string_equal(text_of(&p.value), "z\xc3\xb6\xe2\x82\xac");
    assert_string_equal(text_of(&p.java_value), "z\xc3\x83\xc2\xb6\xe2\x82\xac");
    assert_true(properties_next(&p, &e));
    assert_string_equal(text_of(&p.value), "\xf0\x9f\x98\x80 \xed\xa0\xbd"
                                           "A");
    assert_false(properties_next(&p, &e));
    properties_fini(&p);
}

static void test_blanks_are_trimmed_as_in_java(void **state)
{
    (void)state;
    struct properties p;
    enum err e;
    properties_init(&p, SLICE_LIT("a\\ =\\u0020b\\t\n\\  \\==x\n=y\n"));
    assert_true(properties_next(&p, &e));
    assert_string_equal(text_of(&p.key), "a");
    assert_string_equal(text_of(&p.value), "b");
    assert_true(properties_next(&p, &e));
    assert_string_equal(text_of(&p.key), "");
    assert_string_equal(text_of(&p.value), "==x");
    assert_true(properties_next(&p, &e));
    assert_string_equal(text_of(&p.key), "");
    properties_fini(&p);
}

static void test_written_values_have_one_reading(void **state)
{
    (void)state;
    static const char *const pairs[][2] = {
        {"/a b=c:d#e", "/a b=c:d#e"},
        {"/co\\nf", "/co\\\\nf"},
        {"/z\xc3\xb6\xe2\x82\xac", "/z\\u00f6\\u20ac"},
        {"\xf0\x9f\x98\x80", "\\ud83d\\ude00"},
        {"/z\xf6", "/z\xf6"},                     // not valid UTF-8
        {"\xc0\xaf\xe2\x82", "\xc0\xaf\xe2\x82"}, // an overlong and a truncated character
    };
    for (size_t i = 0; i < sizeof(pairs) / sizeof(pairs[0]); i++) {
        struct buf b = {0};
        properties_put_value(&b, slice_str(pairs[i][0]));
        assert_string_equal(text_of(&b), pairs[i][1]);
        struct buf line = {0};
        buf_fmt(&line, "k=%s", text_of(&b));
        struct properties p;
        enum err e;
        properties_init(&p, buf_slice(&line));
        assert_true(properties_next(&p, &e));
        assert_string_equal(text_of(&p.value), pairs[i][0]);
        if (i < 4) {
            assert_string_equal(text_of(&p.java_value), pairs[i][0]);
        }
        properties_fini(&p);
        buf_fini(&line);
        buf_fini(&b);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_rules),
        cmocka_unit_test(test_java_reads_each_byte_as_a_character),
        cmocka_unit_test(test_blanks_are_trimmed_as_in_java),
        cmocka_unit_test(test_written_values_have_one_reading),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
