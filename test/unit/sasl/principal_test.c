// SPDX-License-Identifier: Apache-2.0
//
// Names of Kerberos principals in ACLs, with the rules of security.auth_to_local.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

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

static void broken_rules(void **state)
{
    (void)state;
    static const char *const all[] = {"RULE",         "RULE:[1:$1",       "RULE:[x:$1]",
                                      "RULE:[1:$1](", "RULE:[1:$1]s/a/b", "RULE:[1:$1](\\d+)",
                                      "DEFAULT x",    "RULE:[1:$1](a+?)", "RULE:[1:$1]s/[/b/"};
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
        cmocka_unit_test(names_without_rules),
        cmocka_unit_test(names_by_rules),
        cmocka_unit_test(broken_rules),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
