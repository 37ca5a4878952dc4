// SPDX-License-Identifier: Apache-2.0
//
// Paths and tests of claims. Where a test passes, it also does with Jayway's JsonPath 2.9.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <jansson.h>

#include "broker/auth/claims.h"
#include "broker/metadata/acl.h"

static const char token[] =
    "{\"aud\":[\"uma\",\"kafka\"],\"iss\":\"https://auth/sso\",\"custom\":\"value\",\"level\":9,"
    "\"ok\":false,\"none\":null,\"a.b\":{\"client-roles\":[\"user\"]},\"deep\":[[\"x\"]]}";

static void test_checks(void **state)
{
    (void)state;
    enum { FAILS, PASSES, REFUSED };
    static const struct {
        const char *text;
        int result;
    } cases[] = {
        {"@.custom == 'value'", PASSES},
        {"@.['custom']==\"other\"", FAILS},
        {"@.missing != 'value' && @.missing == null", PASSES},
        {"@.ok && @.none && !@.missing", PASSES},
        {"@.ok == true", FAILS},
        {"@.level > 8.5 && @.level <= 9 && @.level == '9' && @.level nin [1, 2]", PASSES},
        {"@.custom < 9 || @.level < 9", FAILS},
        {"@.custom || @.missing && @.missing", PASSES},
        {"(@.custom || @.missing) && @.missing", FAILS},
        {"'user' in @['a.b'].client-roles && @.aud[1] in ['kafka']", PASSES},
        {"'value' in @.custom", FAILS},
        {"'admin' nin @.missing", FAILS},
        {"!('admin' in @.missing)", FAILS},
        {"'admin' in @.missing || @.custom", FAILS},
        {"'y' nin @.deep", FAILS},
        {"@.aud contains 'uma' && @.custom contains 'alu'", PASSES},
        {"@.aud anyof ['x', 'uma'] && @.aud noneof ['x'] && @.aud subsetof ['kafka', 'uma']",
         PASSES},
        {"@.aud subsetof ['kafka']", FAILS},
        {"@.iss =~ /^HTTPS:\\/\\/auth\\/.+/i && @.aud =~ /k.*/", PASSES},
        {"@.custom =~ /val/", FAILS},
        {"!@.custom == 'x'", REFUSED},
        {"@.custom&&@.level", REFUSED},
        {"@.custom = 'value'", REFUSED},
        {"@.aud[5]", REFUSED},
        {"@.aud[*] contains 'x'", REFUSED},
        {"@.aud size 2", REFUSED},
        {"$.custom == 'value'", REFUSED},
        {"@.custom =~ /(?=v).*/", REFUSED},
        {"@.custom =~ /value/x", REFUSED},
        {"@.custom == 'a\\'b'", REFUSED},
        {"(@.custom", REFUSED},
        {"true", REFUSED}};
    struct arena mem = {0};
    json_t *claims = json_loads(token, 0, NULL);
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        const struct kclaim_test *t =
            kclaim_test_read(slice_str(cases[i].text), &mem, &(size_t){0});
        if ((t ? kclaims_pass(claims, t) : REFUSED) != cases[i].result) {
            fail_msg("%s", cases[i].text);
        }
    }
    json_decref(claims);
    arena_fini(&mem);
}

// The names are the numbers of a set, so some are prefixes of others, and their lengths differ.
static void test_each_group_is_found(void **state)
{
    (void)state;
    for (int n = 0; n < 130; n++) {
        struct arena mem = {0};
        struct slice groups;
        json_t *claims = json_pack("{s[]}", "g");
        for (int i = 0; i < n; i++) {
            json_array_append_new(json_object_get(claims, "g"), json_integer(3 * i));
        }
        assert_null(
            kclaims_groups(claims, kclaim_path_of(SLICE_LIT("g"), &mem), "", &mem, &groups));
        for (int i = 0; i < 400; i++) {
            struct slice name = slice_str(arena_fmt(&mem, "%d", i));
            assert_int_equal(kacl_has_group(groups, name), i % 3 == 0 && i < 3 * n);
        }
        assert_int_equal(kacl_has_group(groups, SLICE_LIT("*")), n > 0);
        assert_false(kacl_has_group(groups, SLICE_LIT("0\n3")));
        json_decref(claims);
        arena_fini(&mem);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_checks),
        cmocka_unit_test(test_each_group_is_found),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
