// SPDX-License-Identifier: Apache-2.0
//
// Files with keys and certificates, as people and programs write them.
#include "tls/store.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/buf.h"
#include "test/support/tls_kit.h"

static struct {
    struct tls_kit kit;
    struct tls_kit_pair pair;
    struct buf pem; // its file, ending with a NUL
} w;

static int setup(void **state)
{
    (void)state;
    tls_kit_init(&w.kit);
    w.pair = tls_kit_issue(&w.kit, "server", "h", -1, 9);
    tls_kit_write_pem(&w.kit, "plain", &w.pair, NULL);
    tls_kit_write_pem(&w.kit, "locked", &w.pair, "secret");
    FILE *f = fopen(tls_kit_path(&w.kit, "plain"), "re");
    assert_non_null(f);
    buf_grow(&w.pem, 8192);
    w.pem.n = fread(w.pem.p, 1, 8192, f);
    fclose(f);
    buf_put_u8(&w.pem, 0);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    buf_fini(&w.pem);
    tls_kit_pair_fini(&w.pair);
    tls_kit_fini(&w.kit);
    return 0;
}

static void expect(const char *name, const char *password, const char *says)
{
    struct store s;
    char why[TLS_WHY] = "";
    bool good = store_read(tls_kit_path(&w.kit, name), password, true, &s, why);
    if (good != !says || !strstr(why, says ? says : "")) {
        fail_msg("%s: %s", name, why);
    }
    if (good) {
        assert_int_equal(EVP_PKEY_eq(s.key, w.pair.key), 1);
        assert_int_equal(sk_X509_num(s.certs), 1);
        assert_int_equal(X509_cmp(sk_X509_value(s.certs, 0), w.pair.cert), 0);
    }
    store_fini(&s);
}

static void write_text(const char *name, const struct buf *b)
{
    tls_kit_write(&w.kit, name, b->p, b->n);
}

static void test_passwords(void **state)
{
    (void)state;
    expect("plain", NULL, NULL);
    expect("plain", "unneeded", NULL);
    expect("locked", "secret", NULL);
    expect("locked", "wrong", "the password of the private key is wrong");
    expect("locked", "wrong\n", "is wrong; it ends with a blank or an empty line");
    expect("locked", NULL, "is encrypted, and no password is set");
    expect("locked", "", "is encrypted, and no password is set");
    expect("missing", NULL, "missing: No such file");
}

// Replaces each line end, and puts something before each line.
static void spell(struct buf *to, const char *begin, const char *before, const char *end)
{
    buf_fmt(to, "%s", begin);
    for (const char *at = (const char *)w.pem.p; *at;) {
        size_t n = strcspn(at, "\n");
        buf_fmt(to, "%s%.*s%s", before, (int)n, at, end);
        at += n + (at[n] == '\n');
    }
}

static void test_spellings(void **state)
{
    (void)state;
    static const struct {
        const char *begin, *before, *end;
    } rows[] = {{"", "", "\r\n"},           {"", "", "\r"},
                {"\xef\xbb\xbf", "", "\n"}, {"Bag Attributes\n    localKeyID: 01\n", "", "\n"},
                {"", "    ", "\n"},         {"\n\n", "\t", "  \n\n"}};
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        struct buf text = {0};
        spell(&text, rows[i].begin, rows[i].before, rows[i].end);
        write_text("spelled", &text);
        expect("spelled", NULL, NULL);
        buf_fini(&text);
    }
}

static void test_other_files(void **state)
{
    (void)state;
    static const char jks[] = "\xfe\xed\xfe\xed\0\0\0\2";
    static const char utf16[] = "\xff\xfe-\0-\0";
    tls_kit_write(&w.kit, "a.jks", jks, 8);
    expect("a.jks", "x", "keytool -importkeystore -srckeystore");
    tls_kit_write(&w.kit, "utf16", utf16, 6);
    expect("utf16", NULL, "is in UTF-16");
    tls_kit_write(&w.kit, "empty", "", 0);
    expect("empty", NULL, "has no private key");
    tls_kit_write(&w.kit, "der", "\x30\x03\x02\x01\x00", 5);
    expect("der", NULL, "is neither PEM nor PKCS12");
    tls_kit_write_trust(&w.kit, "trust");
    expect("trust", NULL, "has no private key");
    struct buf cut = {0};
    buf_fmt(&cut, "%s-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n",
            (const char *)w.pem.p);
    write_text("cut", &cut);
    expect("cut", NULL, "certificate 2 is damaged");
    buf_fini(&cut);
}

static void write_pkcs12(const char *name, const char *password, int cipher)
{
    PKCS12 *p =
        PKCS12_create(password, "x", w.pair.key, w.pair.cert, NULL, cipher, cipher, 0, 0, 0);
    BIO *b = BIO_new(BIO_s_mem());
    assert_non_null(p);
    assert_int_equal(i2d_PKCS12_bio(b, p), 1);
    char *text;
    long n = BIO_get_mem_data(b, &text);
    tls_kit_write(&w.kit, name, text, (size_t)n);
    BIO_free(b);
    PKCS12_free(p);
}

static void test_pkcs12(void **state)
{
    (void)state;
    write_pkcs12("new.p12", "secret", 0);
    expect("new.p12", "secret", NULL);
    expect("new.p12", "wrong", "the password is wrong");
    expect("new.p12", "wrong ", "is wrong; it ends with a blank or an empty line");
    expect("new.p12", NULL, "the password is wrong");
    write_pkcs12("open.p12", "", 0);
    expect("open.p12", NULL, NULL);
}

static void test_password_files(void **state)
{
    (void)state;
    static const struct {
        const char *text, *password;
    } rows[] = {{"secret", "secret"},           {"secret\n", "secret"},
                {"secret\r\n", "secret"},       {"", ""},
                {" two words ", " two words "}, {"a\n\n", "a\n"}};
    char why[TLS_WHY];
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        tls_kit_write(&w.kit, "password", rows[i].text, strlen(rows[i].text));
        char *got = store_read_password(tls_kit_path(&w.kit, "password"), why);
        assert_string_equal(got, rows[i].password);
        tls_text_free(got);
    }
}

int main(void)
{
#define CASE(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
    const struct CMUnitTest tests[] = {
        CASE(test_passwords), CASE(test_spellings),      CASE(test_other_files),
        CASE(test_pkcs12),    CASE(test_password_files),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
