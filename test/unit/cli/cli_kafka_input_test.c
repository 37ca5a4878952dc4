// SPDX-License-Identifier: Apache-2.0
//
// cli/kafka/record_input: the records do not depend on the pieces in which the input arrives.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "cli/kafka/record_input.h"

// `expected` has each record in <>, and then the beginning of the error.
static void expect(enum kinput_form form, const char *input, const char *expected)
{
    for (size_t piece = 1; piece <= strlen(input) + 1; piece++) {
        struct kinput in = {.form = form, .delimiter = SLICE_LIT("--")};
        struct buf got = {0};
        for (struct slice rest = slice_str(input), record; !in.has_ended && !in.error;) {
            size_t n = rest.n < piece ? rest.n : piece;
            buf_put(&in.text, rest.p, n);
            rest = slice_skip(rest, n);
            in.has_ended = n == 0;
            while (kinput_next(&in, &record)) {
                buf_fmt(&got, "<%.*s>", SLICE_ARG(record));
            }
        }
        if (in.error) {
            buf_fmt(&got, "%d: %.22s", (int)in.line, in.error);
        }
        buf_put_u8(&got, 0);
        assert_string_equal((char *)got.p, expected);
        buf_fini(&got);
        kinput_fini(&in);
    }
}

static void lines(void **state)
{
    (void)state;
    expect(KINPUT_LINES, "", "");
    expect(KINPUT_LINES, "a\n\nb\r\n\r\nc\rd", "<a><><b><><c><d>");
    expect(KINPUT_LINES, "\xef\xbb\xbf x\r\n", "< x>");
    expect(KINPUT_LINES, "\xff\n", "<\xff>");
    expect(KINPUT_LINES, "\xff\xfex", "0: the input is in UTF-16");
}

static void bytes(void **state)
{
    (void)state;
    expect(KINPUT_DELIMITED, "\xff\xfe\r\n--x-y-----", "<\xff\xfe\r\n><x-y><><->");
    expect(KINPUT_WHOLE, "\xef\xbb\xbf\n--", "<\xef\xbb\xbf\n-->");
    expect(KINPUT_WHOLE, "", "<>");
}

static void objects(void **state)
{
    (void)state;
    expect(KINPUT_JSON, "{}\r\n\n{\"}\\\"\\\\\":{\n}}{", "<{}><{\"}\\\"\\\\\":{\n}}><{>");
    expect(KINPUT_JSON, "\xef\xbb\xbf[{},\n {}]\n[]", "<{}><{}>");
    expect(KINPUT_JSON, "[{},", "<{}>1: the input ends inside ");
    expect(KINPUT_JSON, "{\n}\ntext", "<{\n}>3: a record must be a JSO");
    expect(KINPUT_JSON, "{}\n{\"a\n{}", "<{}>2: malformed JSON: a line");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(lines),
        cmocka_unit_test(bytes),
        cmocka_unit_test(objects),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
