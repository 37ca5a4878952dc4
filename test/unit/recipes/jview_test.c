// SPDX-License-Identifier: Apache-2.0
//
// JSON read in place: what is valid, and what values say.
#include <jansson.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "recipes/jview.h"

static struct jview parse(const char *text)
{
    struct jview v;
    assert_true(jview_parse(text, strlen(text), &v));
    return v;
}

static void good_and_bad_texts(void **state)
{
    (void)state;
    static const char *const good[] = {"{}",
                                       "[]",
                                       " [ 1 , 2 ] ",
                                       "{\"a\" : {\"b\":[]} , \"c\":null}",
                                       "-0.5e+10",
                                       "\"\"",
                                       "18446744073709551616",
                                       "1E+400",
                                       "\"\\u0000\\ud800\\\"\\/\"",
                                       "\"\xF0\x9F\x98\x80\xC3\xA9\"",
                                       "\xEF\xBB\xBF{}",
                                       "{\"\\u0000\":1}",
                                       "[true,false]\n"};
    static const char *const bad[] = {"",
                                      " ",
                                      "{",
                                      "[1,]",
                                      "{\"a\":1,}",
                                      "{\"a\"}",
                                      "{a:1}",
                                      "{\"a\":}",
                                      "[1 2]",
                                      "[01]",
                                      "[+1]",
                                      "[1.]",
                                      "[.5]",
                                      "[1e]",
                                      "[-]",
                                      "[tru]",
                                      "[nul]",
                                      "\"",
                                      "\"\\x\"",
                                      "\"\\u12g4\"",
                                      "\"\\u12",
                                      "\"\t\"",
                                      "\"\\",
                                      "\"\xFF\"",
                                      "\"\xC3\"",
                                      "\"\xC0\x80\"",
                                      "\"\xED\xA0\x80\"",
                                      "\"\xE0\x80\x80\"",
                                      "\"\xF4\x90\x80\x80\"",
                                      "{\"a\":1]",
                                      "[1}",
                                      "]",
                                      "{'a':1}",
                                      "[NaN]",
                                      "[1}]"};
    struct jview v;
    for (size_t i = 0; i < sizeof(good) / sizeof(*good); i++) {
        assert_true(jview_parse(good[i], strlen(good[i]), &v));
    }
    for (size_t i = 0; i < sizeof(bad) / sizeof(*bad); i++) {
        char *copy = malloc(strlen(bad[i]) + 1); // so that a read behind the end is found
        memcpy(copy, bad[i], strlen(bad[i]));
        copy = realloc(copy, strlen(bad[i]) ? strlen(bad[i]) : 1);
        if (jview_parse(copy, strlen(bad[i]), &v)) {
            fail_msg("accepted: %s", bad[i]);
        }
        assert_int_equal(jview_type(v), JVIEW_NONE);
        free(copy);
    }
    assert_false(jview_parse("{} x", 4, &v));
    assert_true(jview_parse_first("{} x", 4, &v));
    assert_int_equal(v.n, 2);
}

static void depth_has_a_limit(void **state)
{
    (void)state;
    static char text[2 * JVIEW_DEPTH_MAX + 2];
    struct jview v;
    memset(text, '[', JVIEW_DEPTH_MAX);
    memset(text + JVIEW_DEPTH_MAX, ']', JVIEW_DEPTH_MAX);
    assert_true(jview_parse(text, 2 * JVIEW_DEPTH_MAX, &v));
    memset(text, '[', JVIEW_DEPTH_MAX + 1);
    memset(text + JVIEW_DEPTH_MAX + 1, ']', JVIEW_DEPTH_MAX + 1);
    assert_false(jview_parse(text, 2 * JVIEW_DEPTH_MAX + 2, &v));
}

static void values_are_views(void **state)
{
    (void)state;
    struct jview v = parse(" {\"a\": [1, \"x,]\", {\"b\":2}] , \"\\u0061b\":\"}\" ,\"a\":-7.50}");
    static const char *const want[][2] = {
        {"\"a\"", "[1, \"x,]\", {\"b\":2}]"}, {"\"\\u0061b\"", "\"}\""}, {"\"a\"", "-7.50"}};
    size_t n = 0;
    for (struct jview_each at = jview_begin(v); jview_next(&at); n++) {
        assert_int_equal(at.key.n, strlen(want[n][0]));
        assert_memory_equal(at.key.p, want[n][0], at.key.n);
        assert_int_equal(at.value.n, strlen(want[n][1]));
        assert_memory_equal(at.value.p, want[n][1], at.value.n);
    }
    assert_int_equal(n, 3);
    assert_int_equal(jview_type(jview_get(v, "a")), JVIEW_NUMBER); // the last one counts
    assert_int_equal(jview_type(jview_get(v, "ab")), JVIEW_STRING);
    assert_int_equal(jview_type(jview_get(v, "b")), JVIEW_NONE);
    assert_int_equal(jview_type(jview_get(jview_get(v, "a"), "b")), JVIEW_NONE);
    n = 0;
    for (struct jview_each at = jview_begin(parse("[\"k\" , [ ] ,null]")); jview_next(&at); n++) {
        assert_int_equal(jview_type(at.value), "\"[n"[n]);
        assert_int_equal(at.key.n, 0);
    }
    assert_int_equal(n, 3);
    struct jview_each none = jview_begin(parse("7"));
    assert_false(jview_next(&none));
}

static void strings_say_their_text(void **state)
{
    (void)state;
    char text[64];
    assert_true(jview_text(parse("\"a\\n\\u00e9\\uD83D\\uDE00\\/\\\\\""), text));
    assert_string_equal(text, "a\n\xC3\xA9\xF0\x9F\x98\x80/\\");
    assert_true(jview_text(parse("-1.50E3"), text));
    assert_string_equal(text, "-1.50E3");
    assert_true(jview_text(parse("true"), text));
    assert_string_equal(text, "true");
    static const char *const none[] = {"null",
                                       "{}",
                                       "[]",
                                       "\"a\\u0000b\"",
                                       "\"\\ud800\"",
                                       "\"\\udc00\\ud800\"",
                                       "\"\\ud800\\ud800\""};
    for (size_t i = 0; i < sizeof(none) / sizeof(*none); i++) {
        assert_false(jview_text(parse(none[i]), text));
    }
    assert_true(jview_is(parse("\"n\\u0061me\""), "name"));
    assert_false(jview_is(parse("\"name\""), "nam"));
    assert_false(jview_is(parse("\"nam\""), "name"));
    assert_false(jview_is(parse("\"\\u0000\""), ""));
    assert_false(jview_is(parse("7"), "7"));
}

static void numbers_have_a_whole_part(void **state)
{
    (void)state;
    static const struct {
        const char *text;
        int64_t want;
    } cases[] = {{"0", 0},
                 {"-0", 0},
                 {"443.99", 443},
                 {"-443.99", -443},
                 {"8.05e1", 80},
                 {"0.0001e5", 10},
                 {"12345e-3", 12},
                 {"1e-999999999999", 0},
                 {"0e999999999999", 0},
                 {"9223372036854775807", INT64_MAX},
                 {"-9223372036854775808", INT64_MIN},
                 {"0.9223372036854775807e19", INT64_MAX}};
    int64_t n;
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        assert_true(jview_int(parse(cases[i].text), &n));
        assert_int_equal(n, cases[i].want);
    }
    static const char *const none[] = {
        "9223372036854775808", "-9223372036854775809", "1e19", "1e999999999999", "\"7\"", "null"};
    for (size_t i = 0; i < sizeof(none) / sizeof(*none); i++) {
        assert_false(jview_int(parse(none[i]), &n));
    }
}

// Random changes of a text: whatever Jansson accepts, this does as well, and finds the same
// members.
static void accepts_what_jansson_accepts(void **state)
{
    (void)state;
    static const char seed[] =
        "{\"a\":[1,-2.5e3,\"x\\u00e9\\n\"],\"b\":{\"c\":null,\"d\":true},\"e\":\"\"}";
    static const char bytes[] = "{}[]\",:\\u0019-+.eE ntfx";
    char text[sizeof(seed)];
    size_t good = 0;
    srand(1);
    for (int round = 0; round < 200000; round++) {
        memcpy(text, seed, sizeof(seed));
        for (int k = rand() % 4; k >= 0; k--) {
            text[(size_t)rand() % (sizeof(seed) - 1)] = bytes[(size_t)rand() % (sizeof(bytes) - 1)];
        }
        json_t *j = json_loadb(text, sizeof(seed) - 1, JSON_DISABLE_EOF_CHECK, NULL);
        struct jview v;
        size_t n = 0;
        bool ok = jview_parse_first(text, sizeof(seed) - 1, &v);
        if (j) {
            assert_true(ok);
            const char *key;
            json_t *value;
            json_object_foreach(j, key, value)
            {
                assert_int_equal(jview_type(jview_get(v, key)) != JVIEW_NONE, true);
                n++;
            }
            good += n > 0;
        }
        json_decref(j);
    }
    assert_true(good > 1000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(good_and_bad_texts),        cmocka_unit_test(depth_has_a_limit),
        cmocka_unit_test(values_are_views),          cmocka_unit_test(strings_say_their_text),
        cmocka_unit_test(numbers_have_a_whole_part), cmocka_unit_test(accepts_what_jansson_accepts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
