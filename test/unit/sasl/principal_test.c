// SPDX-License-Identifier: Apache-2.0
//
// Names of Kerberos principals in ACLs, with the rules of security.auth_to_local.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/arena.h"
#include "sasl/principal.h"

static void expect(const char *rules, bool drop_host, bool drop_realm, const char *from,
                   const char *want)
{
    struct principal_rules *r;
    struct buf name = {0}, why = {0};
    assert_int_equal(principal_rules_new(rules, &r, &why), ERR_OK);
    struct principal_naming n = {r, "HERE", drop_host, drop_realm};
    assert_int_equal(principal_name(&n, slice_str(from), &name), want != NULL);
    buf_put_u8(&name, 0);
    assert_string_equal((const char *)name.p, want ? want : "");
    buf_fini(&name);
    principal_rules_free(&r);
}

static void names_without_rules(void **state)
{
    (void)state;
    expect("DEFAULT", false, false, "bob", "bob");
    expect("DEFAULT", false, false, "a/b", "a/b");
    expect("DEFAULT", false, false, "zk/host.a@HERE", "zk/host.a@HERE");
    expect("DEFAULT", true, false, "zk/host.a@HERE", "zk@HERE");
    expect("DEFAULT", false, true, "zk/host.a@HERE", "zk/host.a");
    expect("DEFAULT", true, true, "zk/host.a@HERE", "zk");
    expect("DEFAULT", true, true, "bob@HERE", "bob");
    expect("DEFAULT", true, true, "zk/host.a@THERE", "zk/host.a@THERE"); // no rule applies
    expect("DEFAULT", true, true, "a/b/c@HERE", NULL);
    expect("DEFAULT", true, true, "a@b@HERE", NULL);
}

static void names_by_rules(void **state)
{
    (void)state;
    static const char rules[] = " RULE:[1:$1@$0](.*@OPS)s/@.*//\n"
                                "RULE:[2:$1;$2](^zk[0-9];.*$)s/^zk([0-9]);.*/node$1/ "
                                "RULE:[2:$1](aXbXc)s/X/-/g "
                                "DEFAULT";
    expect(rules, true, true, "carol@OPS", "carol");
    expect(rules, true, true, "zk7/host@ANY", "node7");
    expect(rules, true, true, "aXbXc/host@ANY", "a-b-c");
    expect(rules, true, true, "dave/host@HERE", "dave");
    expect(rules, true, true, "dave@ANY", "dave@ANY");
    expect("RULE:[1:$1@$0]", true, true, "carol@OPS", "carol@OPS"); // no simple name
    expect("RULE:[1:$5]", true, true, "carol@OPS", "carol@OPS");
}

static void expect_replaced(const char *substitution, const char *user, const char *want)
{
    struct arena a = {0};
    expect(arena_fmt(&a, "RULE:[1:$1]%s", substitution), true, true, arena_fmt(&a, "%s@R", user),
           want);
    arena_fini(&a);
}

// The expected names are those of glibc's regexec().
static void posix_patterns(void **state)
{
    (void)state;
    static const char *const all[][3] = {
        {"s/[[:digit:][:upper:]]+//g", "a12Bc", "ac"},
        {"s/[[.-.][=a=]]/_/g", "a-b", "__b"},
        {"s/[\\.]/_/g", "a\\b.c", "a_b_c"},
        {"s/[]a[&&]//g", "]a[&b", "b"},
        {"s/svc|svc-//", "svc-db", "db"}, // the longest match wins
        {"s/(a|ab)(c|bcd)/$1-$2/", "abcd", "a-bcd"},
        {"s/(a|aa){1,3}/$1/", "aaa", "a"},
        {"s/(.*)-x$|(.*)/$1:$2/", "a-x", ":a-x"},
        {"s/(|a)(a*)/$1:$2/", "aa", "a:a"},
        {"s/([a-z]*)*/<$1>/", "ab1", "<ab>1"},
        {"s/(a*){2,}/<$1>/", "ab", "<a>b"},
        {"s/a*+a{,2}b{2}?/x/", "aab", "xb"},
        {"s/(a)(b)(c)(d)(e)(f)(g)(h)(i)(j)(k)/$9$1/", "abcdefghijkl", "ial"},
        {"s/a)/x/", "a)b", "xb"},
        {"s/\\<a|b\\>/_/g", "ab-ba", "__-ba"},
        {"s/^..//", "\xc3\xa4x", "x"}, // a character is a byte
        {"s/^a//g", "aab", "ab"},
        {"s/.*/x/g", "ab", "x"},
        {"s/x*/-/g", "ab", "-a-b-"},
        {"(a.{1,3000}|b)s/a//", "acd", "cd"},
    };
    for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++) {
        expect_replaced(all[i][0], all[i][1], all[i][2]);
    }
}

static void java_patterns(void **state)
{
    (void)state;
    expect_replaced("(zk\\d+)s/\\d//g", "zk12", "zk");
    expect_replaced("s/(?i)^SVC-(.*?)-.*/$1/", "svc-a-b-c", "a");
    expect_replaced("s/\\w|\\w-//", "a-b", "-b"); // the first alternative wins
    expect_replaced("s/\\w*/x/g", "ab", "xx");
}

static void broken_rules(void **state)
{
    (void)state;
    static const char *const all[] = {"RULE",
                                      "RULE:[1:$1",
                                      "RULE:[x:$1]",
                                      "RULE:[1:$1](",
                                      "RULE:[1:$1]s/a/b",
                                      "RULE:[1:$1](\\bx)",
                                      "DEFAULT x",
                                      "RULE:[1:$1](a+?+)",
                                      "RULE:[1:$1]s/[/b/",
                                      "RULE:[1:$1]([[:digit:]]\\d)",
                                      "RULE:[1:$1]([[:word:]])",
                                      "RULE:[1:$1]([a-c-e])",
                                      "RULE:[1:$1](^*)"};
    for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++) {
        struct principal_rules *r;
        struct buf why = {0};
        assert_int_equal(principal_rules_new(all[i], &r, &why), ERR_INVALID);
        assert_true(why.n > 0);
        assert_null(r);
        buf_fini(&why);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(names_without_rules), cmocka_unit_test(names_by_rules),
        cmocka_unit_test(posix_patterns),      cmocka_unit_test(java_patterns),
        cmocka_unit_test(broken_rules),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
