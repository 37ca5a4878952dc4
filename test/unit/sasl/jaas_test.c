// SPDX-License-Identifier: Apache-2.0
//
// JAAS files: what Java reads, and the line and the advice for what it does not read. The logins
// that sections stand for.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "sasl/login.h"

#define DIGEST "org.apache.zookeeper.server.auth.DigestLoginModule"
#define KRB5   "com.sun.security.auth.module.Krb5LoginModule"

static const char *text_of(struct buf *b)
{
    buf_put_u8(b, 0);
    return (const char *)b->p;
}

static void expect_option(const struct jaas *j, const char *section, const char *key,
                          const char *want)
{
    const struct jaas_section *s = jaas_find(j, slice_str(section));
    assert_non_null(s);
    struct slice value = jaas_option(&s->modules[0], key);
    assert_int_equal(value.n, strlen(want));
    assert_memory_equal(value.p, want, value.n);
}

static void reads_what_java_reads(void **state)
{
    (void)state;
    static const char text[] = "\xef\xbb\xbf// a comment\r\n"
                               "Server{\r\n"
                               "  " DIGEST "  REQUIRED // one\r\n"
                               "  user_a=\"x\" user_a = \"1\\\"2\\\\3\\t\\101\"\r\n"
                               "  /* two\r\n lines */ debug=true user-b_1.c$*=p\xc3\xa4ss;\r\n"
                               "};\r\n"
                               "Empty { };"
                               "\"A name\" { x.Y optional; z.Z sufficient a=b; };";
    struct jaas j;
    struct buf why = {0};
    assert_int_equal(jaas_read(&j, "f", slice_str(text), &why), ERR_OK);
    assert_int_equal(j.n, 3);
    expect_option(&j, "Server", "user_a", "1\"2\\3\tA");
    expect_option(&j, "Server", "user-b_1.c$*", "p\xc3\xa4ss");
    expect_option(&j, "Server", "debug", "true");
    assert_true(slice_is_null(jaas_option(&j.sections[0].modules[0], "Debug")));
    assert_int_equal(jaas_find(&j, SLICE_LIT("A name"))->n, 2);
    assert_int_equal(jaas_find(&j, SLICE_LIT("Empty"))->n, 0);
    assert_null(jaas_find(&j, SLICE_LIT("server")));
    jaas_fini(&j);
}

static void names_the_line_of_a_mistake(void **state)
{
    (void)state;
    static const struct {
        const char *text, *why;
    } all[] = {
        {"S {\n a.B required\n keyTab=/etc/k;\n};",
         "f:3: a / outside of double quotes: write a path as keyTab=\"/etc/zk.keytab\""},
        {"S {\n a.B required\n\n u=12ab;\n};",
         "f:4: a word that begins with a digit, a dot or a minus needs double quotes"},
        {"S {\n a.B required u='x';\n};", "f:2: ' is no quote in a JAAS file; write \""},
        {"# users\nS { };", "f:1: # begins no comment in a JAAS file; write //"},
        {"S {\n a.B required u=\"x;\n};", "f:2: a double quote has no partner in this line"},
        {"S {\n a.B required u=\"x\"\n}\n;", "f:3: expected an option, or ; after the last one, "
                                             "found }"},
        {"S {\n a.B u=\"x\";\n};", "f:2: expected required, requisite, sufficient or optional "
                                   "after the class of a login module"},
        {"S {\n a.B required u \"x\";\n};", "f:2: expected = after the name of an option, found a "
                                            "word"},
        {"S {\n a.B required;\n}", "f:3: expected ; after the } of a section, found the end of the "
                                   "file"},
        {"S { a.B required; };\nS { };", "f:2: there is a section S already"},
        {"S {\n a.B required user_j\xfcrgen=x;\n};",
         "f:2: this text is not in UTF-8; save the file as UTF-8"},
        {"S {\n /* x\n", "f:2: this comment has no end"},
        {"S {\n a.B required u=\"${user.home}/x\";\n};",
         "f:2: a value with ${...} stands for a property of Java, which is unknown here; write the "
         "text itself"},
    };
    for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++) {
        struct jaas j;
        struct buf why = {0};
        assert_int_equal(jaas_read(&j, "f", slice_str(all[i].text), &why), ERR_INVALID);
        assert_string_equal(text_of(&why), all[i].why);
        buf_fini(&why);
        jaas_fini(&j);
    }
    struct jaas j;
    struct buf why = {0};
    assert_int_equal(jaas_read(&j, "f", SLICE_LIT("S\0 \0{\0"), &why), ERR_UNSUPPORTED);
    assert_string_equal(text_of(&why), "f is in UTF-16; save it as UTF-8 (iconv -f UTF-16 -t "
                                       "UTF-8)");
    buf_fini(&why);
    jaas_fini(&j);
}

static enum err login(const char *text, const char *section, struct login *l, struct buf *why)
{
    struct jaas j;
    assert_int_equal(jaas_read(&j, "f", slice_str(text), why), ERR_OK);
    enum err e = login_read(l, &j, section, why);
    jaas_fini(&j);
    return e;
}

static void digest_logins(void **state)
{
    (void)state;
    struct login l;
    struct buf why = {0};
    assert_int_equal(login("S { " DIGEST " required user_a=b user_super=c user_a=d; "
                           "    " DIGEST " required username=me password=mine; };",
                           "S", &l, &why),
                     ERR_OK);
    struct login_digest d = {.login = &l};
    assert_false(l.kerberos);
    assert_true(slice_eq_str(login_password(&d, SLICE_LIT("a")), "d"));
    assert_true(slice_eq_str(login_password(&d, SLICE_LIT("super")), "c"));
    assert_true(slice_is_null(login_password(&d, SLICE_LIT("me"))));
    d.super_password = "other";
    assert_true(slice_eq_str(login_password(&d, SLICE_LIT("a")), "d"));
    assert_true(slice_eq_str(login_password(&d, SLICE_LIT("super")), "other"));
    assert_string_equal(l.self.name, "me");
    assert_string_equal(l.self.password, "mine");
    login_fini(&l);
}

static void kerberos_logins(void **state)
{
    (void)state;
    struct login l;
    struct buf why = {0};
    assert_int_equal(login("S { " KRB5 " required useKeyTab=true keyTab=\"/k\" storeKey=true "
                           "useTicketCache=false principal=\"zookeeper/h@R\"; };",
                           "S", &l, &why),
                     ERR_OK);
    assert_true(l.kerberos);
    assert_false(l.use_ticket_cache);
    assert_string_equal(l.keytab, "/k");
    assert_string_equal(l.principal, "zookeeper/h@R");
    login_fini(&l);
}

static void unusable_logins(void **state)
{
    (void)state;
    struct login l;
    struct buf why = {0};
    assert_int_equal(login("server { " DIGEST " required; };", "Server", &l, &why), ERR_NOTFOUND);
    assert_string_equal(text_of(&why),
                        "f has no section Server; the section server has another spelling");
    login_fini(&l);
    buf_clear(&why);
    assert_int_equal(login("S {\n a.B required; };", "S", &l, &why), ERR_UNSUPPORTED);
    assert_string_equal(text_of(&why),
                        "f:2: the login module a.B is not known here; there are " DIGEST
                        " and " KRB5);
    login_fini(&l);
    buf_fini(&why);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(reads_what_java_reads), cmocka_unit_test(names_the_line_of_a_mistake),
        cmocka_unit_test(digest_logins),         cmocka_unit_test(kerberos_logins),
        cmocka_unit_test(unusable_logins),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
