// SPDX-License-Identifier: Apache-2.0
//
// broker/wire/kid: ids as Java's Uuid.toString() writes them, and text that is none.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/wire/kid.h"

static const uint8_t all[16] = {0xfb, 0xff, 0xbf, 0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 0xff};
static const char all_text[] = "-_-_AAECAwQFBgcICQoL_w";

static void both_ways(void **state)
{
    (void)state;
    char text[KID_TEXT + 1];
    uint8_t id[16];
    kid_fmt(all, text);
    assert_string_equal(text, all_text);
    assert_true(kid_parse(slice_str(text), id));
    assert_memory_equal(id, all, 16);
}

static void text_that_is_none(void **state)
{
    (void)state;
    static const char *const bad[] = {"",
                                      "-_-_AAECAwQFBgcICQoL_",
                                      "-_-_AAECAwQFBgcICQoL_ww",
                                      "+/-_AAECAwQFBgcICQoL_w",
                                      "-_-_AAECAwQFBgcICQoL==",
                                      "-_-_AAEC wQFBgcICQoL_w"};
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        uint8_t id[16] = {7};
        assert_false(kid_parse(slice_str(bad[i]), id));
        assert_int_equal(id[0], 7);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(both_ways),
                                       cmocka_unit_test(text_that_is_none)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
