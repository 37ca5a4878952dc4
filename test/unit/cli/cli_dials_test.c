// SPDX-License-Identifier: Apache-2.0
//
// cli/dials: collects attempts to connect from the library's log.
#include <errno.h>
#include <netdb.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "cli/dials.h"

static void hear(struct dials *d, const char *server, const char *cause)
{
    char line[200];
    snprintf(line, sizeof(line), "%s: %s", server, cause);
    dials_hear(d, line);
}

static void expect(struct dials *d, bool useless, const char *text)
{
    struct string t = {0};
    dials_say(d, &t);
    assert_string_equal(string_of(&t), text);
    assert_int_equal(dials_are_useless(d), useless);
    string_fini(&t);
}

static void waiting_is_useless_when_nobody_listens_anywhere(void **state)
{
    (void)state;
    struct dials *d = dials_new();
    dials_begin(d, "one:1,[::1]/app");
    expect(d, false, "one:1: no answer; [::1]:2181: no answer");
    hear(d, "one:1", strerror(ECONNREFUSED));
    expect(d, false, "one:1: Connection refused; [::1]:2181: no answer");
    hear(d, "[::1]:2181", gai_strerror(EAI_NONAME));
    expect(d, true, "one:1: Connection refused; [::1]:2181: Name or service not known");
    dials_again(d);
    hear(d, "one:1", strerror(ECONNREFUSED));
    expect(d, false, "one:1: Connection refused; [::1]:2181: Name or service not known");
    hear(d, "[::1]:2181", "the server closed the connection");
    expect(d, false, "one:1: Connection refused; [::1]:2181: the server closed the connection");
    dials_free(&d);
}

static void other_lines_are_about_the_list(void **state)
{
    (void)state;
    struct dials *d = dials_new();
    struct string t = {0};
    dials_begin(d, "one:1");
    dials_hear(d, "servers: this is no port: \"x\"");
    hear(d, "one:1", "it does not speak ZooKeeper's protocol");
    dials_last_line(d, &t);
    assert_string_equal(t.s, "servers: this is no port: \"x\"");
    assert_true(dials_are_useless(d));
    dials_begin(d, "two:1");
    expect(d, false, "two:1: no answer");
    string_fini(&t);
    dials_free(&d);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(waiting_is_useless_when_nobody_listens_anywhere),
        cmocka_unit_test(other_lines_are_about_the_list),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
