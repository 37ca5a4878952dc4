// SPDX-License-Identifier: Apache-2.0
//
// From the subjects of certificates to users, and the patterns of the rules. The names are those
// that Kafka 3.9.1 gives.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "base/regex.h"
#include "broker/config/principal_rules.h"

static void test_users(void **state)
{
    (void)state;
    static const char two[] = "RULE:^CN=(.*?),OU=apps,.*$/$1/, RULE:^CN=(.*?),O=(.*)$/$1@$2/L";
    static const struct {
        const char *rules, *subject, *user; // NULL: no rule applies
    } cases[] = {
        {"DEFAULT", "CN=a,O=B", "CN=a,O=B"},
        {two, "CN=Shop,OU=apps,OU=apps,O=B", "Shop"},
        {two, "CN=Ann,O=Firm", "ann@firm"},
        {two, "OU=apps,CN=Ann", NULL},
        {"RULE:^CN=([^,]+),OU=x$/$1/U,DEFAULT", "CN=ann,OU=x", "ANN"},
        {"RULE:^CN=([^,]+),OU=x$/$1/U,DEFAULT", "CN=ann,OU=y", "CN=ann,OU=y"},
        {"RULE:^.*[Cc][Nn]=([a-z0-9._-]*).*$/$1/", "O=B,cn=a-1.b c", "a-1.b"},
        {"RULE:(?i)cn=(\\w+)\\s\\d{2,3}/$1/", "CN=node 123", "node"},
        {"RULE:(?i)cn=(\\w+)\\s\\d{2,3}/$1/", "CN=node 1234", NULL},
        {"RULE:^CN=(?:a|(b))\\/(.)$/$1\\/$2\\$$3/", "CN=a/\xc3\xa4", "/\xc3\xa4$$3"},
        {"RULE:CN=(.*?)/<$1>/", "CN=ann", "<>ann"}, // the search ends before the subject does
        {"RULE:(.*)/x/", "CN=ann", "xx"},           // and finds an empty match at the end
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        struct arena a = {0};
        struct buf user = {0};
        const struct kprincipal_rule *rules;
        assert_int_equal(kprincipal_rules_read(cases[i].rules, &a, &rules, &user), ERR_OK);
        assert_int_equal(kprincipal_map(rules, slice_str(cases[i].subject), &user),
                         cases[i].user != NULL);
        buf_put_u8(&user, 0);
        assert_string_equal((char *)user.p, cases[i].user ? cases[i].user : "");
        buf_fini(&user);
        arena_fini(&a);
    }
}

static void test_rules_that_are_refused(void **state)
{
    (void)state;
    static const char *const cases[] = {"default",
                                        "DEFAULT DEFAULT",
                                        "RULE:a/b",
                                        "RULE:a/b/X",
                                        "RULE:a\\",
                                        "RULE:(a/b/",
                                        "RULE:a)/b/",
                                        "RULE:[a/b/",
                                        "RULE:*a/b/",
                                        "RULE:a*+/b/",
                                        "RULE:(?=a)/b/",
                                        "RULE:(a)\\1/b/",
                                        "RULE:\\bx/b/",
                                        "RULE:[a&&b]/b/",
                                        "RULE:[[a]]/b/",
                                        "RULE:[b-a]/b/",
                                        "RULE:a{2,1}//",
                                        "RULE:a{x}/b/",
                                        "RULE:a/$1/",
                                        "RULE:(a)/$/",
                                        "RULE:(a*|b)+/b/",
                                        "RULE:[\xc3\xa4]//",
                                        "RULE:(a{99}){99}/b/",
                                        "RULE:()()()()()()()()()()//"};
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        struct arena a = {0};
        struct buf why = {0};
        const struct kprincipal_rule *rules;
        if (kprincipal_rules_read(cases[i], &a, &rules, &why) != ERR_INVALID) {
            fail_msg("%s is accepted", cases[i]);
        }
        buf_fini(&why);
        arena_fini(&a);
    }
}

// Plain backtracking would not end.
static void test_a_search_is_bounded(void **state)
{
    (void)state;
    struct arena a = {0};
    struct regex p;
    struct regex_match m;
    char text[5000];
    memset(text, 'a', sizeof(text));
    assert_true(regex_read(SLICE_LIT("(a+|a)+b"), REGEX_JAVA, &a, &p));
    assert_false(regex_matches(&p, slice_of(text, sizeof(text))));
    assert_false(regex_find(&p, slice_of(text, sizeof(text)), 0, &m));
    arena_fini(&a);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_users),
        cmocka_unit_test(test_rules_that_are_refused),
        cmocka_unit_test(test_a_search_is_bounded),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
