// SPDX-License-Identifier: Apache-2.0
//
// RE2's syntax beside the verdicts of re2j 1.8, and the bounds of patterns and searches.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/regex.h"

static const char *const TEXTS[] = {"",         "a",   "A",   "ab", "aab", "k", "\u212a",
                                    "orders-1", "a.b", "a\n", "-",  "{",   "ä", "a{,2}"};

// What re2j has answered: its error, or for each of TEXTS whether it matches.
static const struct {
    const char *pattern, *verdict;
} RECORDED[] = {
    {"orders-.*", "00000001000000"},
    {"orders-\\d+", "00000001000000"},
    {"^a.*b$", "00011000100000"},
    {"a|ab|", "11010000000000"},
    {"(a|b)+", "01011000000000"},
    {"(?:a*)*b", "00011000000000"},
    {"(a?){2}b", "00011000000000"},
    {"a{2}b", "00001000000000"},
    {"a{1,}?b", "00011000000000"},
    {"a{0}", "10000000000000"},
    {"a{,2}", "00000000000001"},
    {"a{01}", "00000000000000"},
    {"{", "00000000000100"},
    {"{*", "invalid nested repetition operator"},
    {"a*{", "00000000000100"},
    {"a**", "invalid nested repetition operator"},
    {"a+?\?", "invalid nested repetition operator"},
    {"a{2}{3}", "invalid nested repetition operator"},
    {"a{2,1}", "invalid repeat count"},
    {"a{1001}", "invalid repeat count"},
    {"{2}", "missing argument to repetition operator"},
    {"*", "missing argument to repetition operator"},
    {"a|*", "missing argument to repetition operator"},
    {"(*)", "missing argument to repetition operator"},
    {"(?i)a", "01100000000000"},
    {"(?i:a)b", "00010000000000"},
    {"((?i))A", "00100000000000"},
    {"(?i)x|A", "01100000000000"},
    {"(?i)(?-i)A", "00100000000000"},
    {"a(?i)*b", "00011000000000"},
    {"(?)a", "01000000000000"},
    {"(?-)a", "invalid or unsupported Perl syntax"},
    {"(?U)a+b", "00011000000000"},
    {"(?=a)", "invalid or unsupported Perl syntax"},
    {"(?<!a)", "invalid named capture"},
    {"(?x)a", "invalid or unsupported Perl syntax"},
    {"(?P<n>a)(?<m>b)", "00010000000000"},
    {"(?P<n>a)(?<n>b)", "duplicate capture group name"},
    {"(?<>a)", "invalid named capture"},
    {"(?P=n)", "invalid or unsupported Perl syntax"},
    {"(a", "missing closing )"},
    {"[a", "missing closing ]"},
    {"[]a]", "01000000000000"},
    {"[^]a]", "00100110001110"},
    {"[a-]", "01000000001000"},
    {"[\\d-a]", "01000000001000"},
    {"[b-a]", "invalid character class range"},
    {"[a-\\d]", "invalid escape sequence"},
    {"[[:upper:]]", "00100000000000"},
    {"[[:^alpha:]]", "00000010001110"},
    {"(?i)[[:upper:]]", "01100110000000"},
    {"[[:word:]]+", "01111100000000"},
    {"[[:ascii:]]*", "11111101111101"},
    {"[[:foo:]]", "invalid character class range"},
    {"[[:a]", "01000000000000"},
    {"[ä-ü]", "00000000000010"},
    {"[^ä]", "01100110001100"},
    {"[^\\Wa]", "00100100000000"},
    {"(?i)k", "00000110000000"},
    {"(?i)[^k]", "01100000001110"},
    {"(?i)\\W", "00000000001110"},
    {"\\w+", "01111100000000"},
    {"\\S+", "01111111101111"},
    {"a\\s", "00000000010000"},
    {".", "01100110001110"},
    {"a.", "00010000000000"},
    {"(?s)a.", "00010000010000"},
    {"a$\\n", "00000000000000"},
    {"(?m)a$\\n^", "00000000010000"},
    {"\\Aa\\z", "01000000000000"},
    {"a\\Z", "invalid escape sequence"},
    {"a\\b.b", "00000000100000"},
    {"a\\Bb", "00010000000000"},
    {"\\Qa.b", "00000000100000"},
    {"\\Qaa\\E*b", "00011000000000"},
    {"a\\Q\\E+b", "00011000000000"},
    {"\\x61", "01000000000000"},
    {"\\x6", "invalid escape sequence"},
    {"\\x{110000}", "invalid escape sequence"},
    {"\\141", "01000000000000"},
    {"\\1", "invalid escape sequence"},
    {"\\8", "invalid escape sequence"},
    {"\\0", "00000000000000"},
    {"\\-", "00000000001000"},
    {"\\C", "invalid escape sequence"},
    {"\\h", "invalid escape sequence"},
    {"\\", "trailing backslash at end of expression"},
    {"\\p{Any}", "01100110001110"},
    {"\\p{Foo}", "invalid character class range"},
    {"\\p", "invalid character class range"},
    {"\\p{Lu", "invalid character class range"},
    {"", "10000000000000"},
};

static void verdicts_are_those_of_re2j(void **state)
{
    (void)state;
    struct arena a = {0};
    for (size_t i = 0; i < sizeof(RECORDED) / sizeof(*RECORDED); i++) {
        char matches[sizeof(TEXTS) / sizeof(*TEXTS) + 1] = "";
        struct regex p;
        bool is_valid = regex_read(slice_str(RECORDED[i].pattern), REGEX_RE2, &a, &p);
        for (size_t k = 0, steps = 0; is_valid && k < sizeof(matches) - 1; k++) {
            matches[k] = "01??"[regex_test(&p, slice_str(TEXTS[k]), SIZE_MAX, &steps)];
        }
        const char *pattern = RECORDED[i].pattern;
        assert_string_equal(arena_fmt(&a, "%s: %s", pattern, is_valid ? matches : p.error),
                            arena_fmt(&a, "%s: %s", pattern, RECORDED[i].verdict));
    }
    arena_fini(&a);
}

static enum regex_verdict verdict(const char *pattern, struct slice text, size_t steps_max)
{
    struct arena a = {0};
    struct regex p;
    size_t steps = 0;
    assert_true(regex_read(slice_str(pattern), REGEX_RE2, &a, &p));
    enum regex_verdict v = regex_test(&p, text, steps_max, &steps);
    assert_in_range(steps, 1, steps_max);
    arena_fini(&a);
    return v;
}

static void only_ascii_is_compared_with_classes_of_unicode(void **state)
{
    (void)state;
    assert_int_equal(verdict("\\pL+\\p{^Greek}\\PL", SLICE_LIT("ab-1"), 1000), REGEX_MATCH);
    assert_int_equal(verdict("\\p{Lu}.*", SLICE_LIT("aä"), 1000), REGEX_NO_MATCH);
    assert_int_equal(verdict("\\pL|.", SLICE_LIT("ä"), 1000), REGEX_MATCH);
    assert_int_equal(verdict("\\pL", SLICE_LIT("ä"), 1000), REGEX_BEYOND_ASCII);
    assert_int_equal(verdict("(?i)ä", SLICE_LIT("ä"), 1000), REGEX_MATCH);
    assert_int_equal(verdict("(?i)ä", SLICE_LIT("Ä"), 1000), REGEX_BEYOND_ASCII);
}

static struct slice repeated(struct arena *a, const char *part, size_t times)
{
    size_t n = strlen(part);
    uint8_t *text = arena_alloc(a, n * times);
    for (size_t i = 0; i < n * times; i++) {
        text[i] = (uint8_t)part[i % n];
    }
    return slice_of(text, n * times);
}

static void searches_are_linear_and_bounded(void **state)
{
    (void)state;
    struct arena a = {0};
    struct slice name = repeated(&a, "a", 249);
    assert_int_equal(verdict("((a*)*|a+)*b", name, 20000), REGEX_NO_MATCH);
    assert_int_equal(verdict("(a*){1000}b", name, 20000), REGEX_TOO_COSTLY);
    assert_int_equal(verdict("a{1000}", repeated(&a, "b", 32767), 20000), REGEX_TOO_COSTLY);
    arena_fini(&a);
}

static void huge_patterns_are_refused(void **state)
{
    (void)state;
    struct arena a = {0};
    struct regex p;
    struct slice patterns[] = {SLICE_LIT("((a{1000}){1000}){1000}"), repeated(&a, "(", 30000),
                               repeated(&a, "((a{1000}){15}){0}", 1800), repeated(&a, "[:", 16000)};
    for (size_t i = 0; i < sizeof(patterns) / sizeof(*patterns); i++) {
        assert_false(regex_read(patterns[i], REGEX_RE2, &a, &p));
        assert_string_equal(p.error, "expression too large");
    }
    assert_true(regex_read(repeated(&a, "the-name-of-a-topic|", 700), REGEX_RE2, &a, &p));
    arena_fini(&a);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(verdicts_are_those_of_re2j),
        cmocka_unit_test(only_ascii_is_compared_with_classes_of_unicode),
        cmocka_unit_test(searches_are_linear_and_bounded),
        cmocka_unit_test(huge_patterns_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
