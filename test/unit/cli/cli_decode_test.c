// SPDX-License-Identifier: Apache-2.0
//
// cli/decode: byte-order marks and UTF-16, in one piece and byte by byte.
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "cli/decode.h"

static bool decode(const void *bytes, size_t n, size_t step, struct string *out)
{
    struct decoder d = {0};
    bool good = true;
    for (size_t i = 0; i < n && good; i += step) {
        size_t left = n - i;
        good = decoder_add(&d, (const char *)bytes + i, left < step ? left : step, out);
    }
    decoder_end(&d, out);
    return good;
}

static void expect(const void *bytes, size_t n, const char *text, size_t text_n)
{
    for (size_t step = 1; step <= n + 1; step++) {
        struct string out = {0};
        assert_true(decode(bytes, n, step, &out));
        assert_int_equal(out.len, text_n);
        assert_memory_equal(string_of(&out), text, text_n);
        string_fini(&out);
    }
}

#define EXPECT(bytes, text) expect(bytes, sizeof(bytes) - 1, text, sizeof(text) - 1)

static void other_text_is_passed_on(void **state)
{
    (void)state;
    EXPECT("", "");
    EXPECT("l", "l");
    EXPECT("\n", "\n");
    EXPECT("ls /\n", "ls /\n");
    EXPECT("l\xfc\xff\0x", "l\xfc\xff\0x");
    EXPECT("\xef\xbb", "\xef\xbb");
    EXPECT("\xff", "\xff");
    EXPECT("\xef\xbb\xbfls /\n", "ls /\n");
    EXPECT("\xef\xbb\xbf", "");
}

static void utf16_is_converted(void **state)
{
    (void)state;
    EXPECT("\xff\xfel\0s\0\n\0", "ls\n");
    EXPECT("\xfe\xff\0l\0s\0\n", "ls\n");
    EXPECT("l\0s\0\n\0", "ls\n");
    EXPECT("\0l\0s\0\n", "ls\n");
    EXPECT("\xff\xfe\x7c\x01\x34\x6c\x3d\xd8\x00\xde", "\xc5\xbc\xe6\xb0\xb4\xf0\x9f\x98\x80");
    EXPECT("\xff\xfe", "");
    // Incomplete characters and incomplete surrogate pairs.
    EXPECT("\xff\xfel\0s", "l\xef\xbf\xbd");
    EXPECT("\xff\xfe\x3d\xd8l\0\x00\xde", "\xef\xbf\xbdl\xef\xbf\xbd");
}

static void utf32_is_refused(void **state)
{
    (void)state;
    static const char texts[][8] = {
        "\xff\xfe\0\0l\0\0", {0, 0, '\xfe', '\xff', 0, 0, 0, 'l'}, {'l', 0, 0, 0, 's', 0, 0, 0}};
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
        struct string out = {0};
        assert_false(decode(texts[i], sizeof(texts[i]), 1, &out));
        string_fini(&out);
    }
}

static void a_line_is_seen_before_the_next_comes(void **state)
{
    (void)state;
    struct decoder d = {0};
    struct string out = {0};
    assert_true(decoder_add(&d, "\n", 1, &out));
    assert_string_equal(out.s, "\n");
    assert_true(decoder_add(&d, "l", 1, &out));
    assert_string_equal(out.s, "\nl");
    string_fini(&out);
}

static void a_stream_reads_through_it(void **state)
{
    (void)state;
    FILE *from = tmpfile();
    assert_non_null(from);
    fwrite("\xff\xfe{\0}\0", 1, 6, from);
    rewind(from);
    FILE *f = decoder_open(from);
    char text[8] = "";
    assert_int_equal(fread(text, 1, sizeof(text), f), 2);
    assert_string_equal(text, "{}");
    assert_int_equal(fclose(f), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(other_text_is_passed_on),
        cmocka_unit_test(utf16_is_converted),
        cmocka_unit_test(utf32_is_refused),
        cmocka_unit_test(a_line_is_seen_before_the_next_comes),
        cmocka_unit_test(a_stream_reads_through_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
