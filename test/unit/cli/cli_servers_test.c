// SPDX-License-Identifier: Apache-2.0
//
// cli/servers: lists of servers as people write them.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "cli/servers.h"

static void expect(const char *text, const char *normal)
{
    char why[200];
    char *got = servers_read(text, why, sizeof(why));
    assert_non_null(got);
    assert_string_equal(got, normal);
    free(got);
}

static void refused(const char *text, const char *cause)
{
    char why[200] = "";
    assert_null(servers_read(text, why, sizeof(why)));
    assert_non_null(strstr(why, cause));
}

static void the_librarys_own_form_stays(void **state)
{
    (void)state;
    static const char *const lists[] = {
        "h", "h:1",          "h:1,i:2,j",      "h:1,i:2/app", "[::1]:2181,h/a/b",
        "",  "h:1/odd,name", "h:1/odd,name/x", "h:port:more"};
    for (size_t i = 0; i < sizeof(lists) / sizeof(lists[0]); i++) {
        expect(lists[i], lists[i]);
    }
}

static void separators_and_ends_vary(void **state)
{
    (void)state;
    expect("h:1;i:2", "h:1,i:2");
    expect("h:1, i:2 ,\tj:3", "h:1,i:2,j:3");
    expect("h:1 i:2", "h:1,i:2");
    expect(" h:1,i:2,\n", "h:1,i:2");
    expect("h:1/", "h:1");
    expect("h:1,i:2/app/", "h:1,i:2/app");
    expect("h:1,i:2/app, ", "h:1,i:2/app");
    expect("zk://h:1/", "h:1");
    expect("ZooKeeper://h:1,i:2/app", "h:1,i:2/app");
}

static void the_chroot_may_stand_behind_each(void **state)
{
    (void)state;
    expect("h:1/app,i:2/app", "h:1,i:2/app");
    expect("h:1/app;i:2/app/; j/app", "h:1,i:2,j/app");
    expect("h:1/,i:2/", "h:1,i:2");
    expect("h:1/,i:2", "h:1,i:2");
    expect("h/app,i/app", "h,i/app");
    refused("h:1/app,i:2/other", "different chroots");
    refused("h:1/app,i:2", "stands behind the last");
}

static void ipv6_needs_no_brackets(void **state)
{
    (void)state;
    expect("::1", "[::1]");
    expect("::1:2181", "[::1]:2181");
    expect("2001:db8::7:29600,fe80::1%eth0", "[2001:db8::7]:29600,[fe80::1%eth0]");
    expect("[::1]:2181/app,[::1]:2182/app", "[::1]:2181,[::1]:2182/app");
    expect("zk://::1:2181/", "[::1]:2181");
}

static void other_protocols_are_named(void **state)
{
    (void)state;
    refused("http://h:1/", "http:// is not the protocol");
    refused("redis://h:1", "redis://");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_librarys_own_form_stays),
        cmocka_unit_test(separators_and_ends_vary),
        cmocka_unit_test(the_chroot_may_stand_behind_each),
        cmocka_unit_test(ipv6_needs_no_brackets),
        cmocka_unit_test(other_protocols_are_named),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
