// SPDX-License-Identifier: Apache-2.0
//
// The expected texts are those of Java 17's X500Principal.getName() for the same names.
#include "tls/names.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

struct entry {
    int nid, type;
    const char *value;
    int set; // -1: it belongs to the set of the entry before it
};

static void expect(const struct entry *e, size_t n, const char *want)
{
    X509_NAME *name = X509_NAME_new();
    for (size_t i = 0; i < n; i++) {
        assert_int_equal(X509_NAME_add_entry_by_NID(name, e[i].nid, e[i].type,
                                                    (const unsigned char *)e[i].value, -1, -1,
                                                    e[i].set),
                         1);
    }
    char *got = names_java(name);
    assert_string_equal(got, want);
    tls_text_free(got);
    X509_NAME_free(name);
}

#define EXPECT(want, ...)                       \
    expect((const struct entry[]){__VA_ARGS__}, \
           sizeof((const struct entry[]){__VA_ARGS__}) / sizeof(struct entry), want)

static void test_java_form(void **state)
{
    (void)state;
    enum { UTF8 = V_ASN1_UTF8STRING, PRINT = V_ASN1_PRINTABLESTRING, IA5 = V_ASN1_IA5STRING };
    EXPECT("CN=app,OU=Ops,O=Example,C=DE", {NID_countryName, PRINT, "DE", 0},
           {NID_organizationName, UTF8, "Example", 0}, {NID_organizationalUnitName, UTF8, "Ops", 0},
           {NID_commonName, UTF8, "app", 0});
    EXPECT("CN=a\\,b\\=c\\+d\\#e\\\"f\\\\g\\;h\\<i\\>",
           {NID_commonName, UTF8, "a,b=c+d#e\"f\\g;h<i>", 0});
    EXPECT("CN=\\ \\ x y\\ ", {NID_commonName, UTF8, "  x y ", 0});
    EXPECT("CN=\\ \\ ", {NID_commonName, UTF8, "  ", 0});
    EXPECT("CN=J\xc3\xbcrgen", {NID_commonName, UTF8, "J\xc3\xbcrgen", 0});
    EXPECT("1.2.840.113549.1.9.1=#1603614062,CN=x", {NID_commonName, UTF8, "x", 0},
           {NID_pkcs9_emailAddress, IA5, "a@b", 0});
    EXPECT("2.5.4.5=#130137", {NID_serialNumber, PRINT, "7", 0});
    EXPECT("UID=u+CN=x,DC=org", {NID_domainComponent, IA5, "org", 0}, {NID_userId, UTF8, "u", 0},
           {NID_commonName, UTF8, "x", -1});
    EXPECT("ST=s,L=l,STREET=t", {NID_streetAddress, UTF8, "t", 0}, {NID_localityName, UTF8, "l", 0},
           {NID_stateOrProvinceName, UTF8, "s", 0});
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_java_form)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
