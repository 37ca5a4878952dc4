// SPDX-License-Identifier: Apache-2.0
//
// Who is trusted: stores, chains and resumed sessions. The peer is plain OpenSSL without any check
// of its own, so that it shows whatever the test gives it.
#include <setjmp.h>
#include <stdarg.h>
#include <string.h>
#include <time.h>

#include <cmocka.h>

#include "test/support/tls_kit.h"
#include "tls/hosts.h"

enum { DAY_S = 86400, HOUR_S = 3600, CERTS_MAX = 64 };
#define CA "basicConstraints=critical,CA:TRUE"

struct cert {
    EVP_PKEY *key;
    X509 *x509;
    const struct cert *issuer;
};

static struct {
    struct tls_kit kit;
    struct cert certs[CERTS_MAX];
    size_t certs_n;
    const struct cert *root, *server;
    time_t now_s;
    struct tls_context *context;
    SSL_SESSION *session; // of the last connection
    bool was_resumed;
    char why[TLS_WHY];
} w;

// OpenSSL reads this clock, too.
time_t time(time_t *t)
{
    return t ? *t = w.now_s : w.now_s;
}

// ---- certificates -------------------------------------------------------------------------------

// NULL or 0 selects the default.
struct order {
    const char *name, *extensions; // the latter as in OpenSSL's configuration
    const struct cert *issuer;     // default: itself
    EVP_PKEY *key;                 // is taken over
    const EVP_MD *digest;
    long lasts_s;
};

static const struct cert *issue(struct order o)
{
    assert_true(w.certs_n < CERTS_MAX);
    struct cert *c = &w.certs[w.certs_n++];
    *c = (struct cert){o.key ? o.key : EVP_EC_gen("P-256"), X509_new(), o.issuer};
    const struct cert *issuer = o.issuer ? o.issuer : c;
    X509_set_version(c->x509, X509_VERSION_3);
    ASN1_INTEGER_set(X509_get_serialNumber(c->x509), (long)w.certs_n);
    X509_gmtime_adj(X509_getm_notBefore(c->x509), -9 * DAY_S);
    X509_gmtime_adj(X509_getm_notAfter(c->x509), o.lasts_s ? o.lasts_s : 99 * DAY_S);
    X509_set_pubkey(c->x509, c->key);
    X509_NAME_add_entry_by_txt(X509_get_subject_name(c->x509), "CN", MBSTRING_UTF8,
                               (const unsigned char *)(o.name ? o.name : "app"), -1, -1, 0);
    X509_set_issuer_name(c->x509, X509_get_subject_name(issuer->x509));
    if (o.extensions) {
        CONF *conf = NCONF_new(NULL);
        BIO *text = BIO_new_mem_buf(o.extensions, -1);
        X509V3_CTX ctx;
        X509V3_set_ctx(&ctx, issuer->x509, c->x509, NULL, NULL, 0);
        X509V3_set_nconf(&ctx, conf);
        assert_int_equal(NCONF_load_bio(conf, text, NULL), 1);
        assert_int_equal(X509V3_EXT_add_nconf(conf, &ctx, "default", c->x509), 1);
        BIO_free(text);
        NCONF_free(conf);
    }
    assert_true(X509_sign(c->x509, issuer->key, o.digest ? o.digest : EVP_sha256()));
    return c;
}

static const struct cert *issued_by(const struct cert *issuer)
{
    return issue((struct order){.issuer = issuer});
}

static const char *write_pem(const char *name, const struct cert *c, bool with_key)
{
    BIO *b = BIO_new_file(tls_kit_path(&w.kit, name), "w");
    assert_true(!with_key || PEM_write_bio_PrivateKey(b, c->key, NULL, NULL, 0, NULL, NULL));
    assert_true(PEM_write_bio_X509(b, c->x509));
    BIO_free(b);
    return tls_kit_path(&w.kit, name);
}

// keys: each with its chain, up to a NULL. marked: as keytool writes a trusted entry.
static const char *write_pkcs12(const struct cert *const *keys, const struct cert *marked,
                                const struct cert *unmarked)
{
    STACK_OF(PKCS12_SAFEBAG) *bags = NULL;
    STACK_OF(PKCS7) *safes = NULL;
    for (; keys && *keys; keys++) {
        assert_non_null(PKCS12_add_key(&bags, (*keys)->key, 0, 1, NID_aes_256_cbc, "secret"));
        for (const struct cert *c = *keys; c; c = c->issuer) {
            assert_non_null(PKCS12_add_cert(&bags, c->x509));
        }
    }
    assert_true(!unmarked || PKCS12_add_cert(&bags, unmarked->x509));
    assert_true(!marked || PKCS12_add1_attr_by_txt(PKCS12_add_cert(&bags, marked->x509),
                                                   "2.16.840.1.113894.746875.1.1",
                                                   V_ASN1_OCTET_STRING, (const uint8_t *)"any", 3));
    assert_true(PKCS12_add_safe(&safes, bags, NID_aes_256_cbc, 1, "secret"));
    PKCS12 *p12 = PKCS12_add_safes(safes, 0);
    BIO *b = BIO_new_file(tls_kit_path(&w.kit, "p12"), "w");
    assert_true(PKCS12_set_mac(p12, "secret", -1, NULL, 0, 1, NULL) && i2d_PKCS12_bio(b, p12));
    BIO_free(b);
    PKCS12_free(p12);
    sk_PKCS7_pop_free(safes, PKCS7_free);
    sk_PKCS12_SAFEBAG_pop_free(bags, PKCS12_SAFEBAG_free);
    return tls_kit_path(&w.kit, "p12");
}

// ---- connections --------------------------------------------------------------------------------

// False: the settings are refused.
static bool start(struct tls_settings s)
{
    s.key_store = s.key_store ? s.key_store : write_pem("server", w.server, true);
    s.key_password = s.trust_password = "secret";
    s.client_auth = TLS_AUTH_NEED;
    tls_context_free(&w.context);
    w.context = tls_context_new(&s, w.why);
    return w.context != NULL;
}

static void trust(const struct cert *root, struct tls_settings s)
{
    s.trust_store = write_pem("trust", root, false);
    assert_true(start(s));
}

struct visit {
    const char *address, *signatures;
    int version;
    bool resumes;
};

static SSL *new_client(const struct cert *c, struct visit v)
{
    SSL_CTX *ctx = SSL_CTX_new(TLS_client_method());
    SSL_CTX_set_cipher_list(ctx, "ALL:@SECLEVEL=0");
    SSL_CTX_set_min_proto_version(ctx, v.version);
    SSL_CTX_set_max_proto_version(ctx, v.version);
    SSL *ssl = SSL_new(ctx);
    SSL_CTX_free(ctx);
    assert_true(SSL_use_certificate(ssl, c->x509) && SSL_use_PrivateKey(ssl, c->key));
    for (c = c->issuer; c; c = c->issuer) {
        assert_true(SSL_add1_chain_cert(ssl, c->x509));
    }
    assert_true(!v.signatures || SSL_set1_sigalgs_list(ssl, v.signatures));
    assert_true(!v.resumes || SSL_set_session(ssl, w.session));
    SSL_set_bio(ssl, BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
    SSL_set_connect_state(ssl);
    return ssl;
}

static bool admits_visit(const struct cert *c, struct visit v)
{
    SSL *client = new_client(c, v);
    struct tls *server = tls_new(w.context, NULL);
    enum tls_result r = TLS_NEEDS_INPUT;
    uint8_t in[16384], out[16384];
    assert_true(!v.address || tls_set_address(server, v.address));
    for (int flight = 0; flight < 4; flight++) {
        (void)SSL_read(client, in, 1); // it takes the ticket, too
        int n = BIO_read(SSL_get_wbio(client), in, sizeof(in));
        struct tls_io io = {in, n > 0 ? (size_t)n : 0, out, 0, sizeof(out)};
        r = r == TLS_NEEDS_INPUT ? tls_handshake(server, &io) : r;
        BIO_write(SSL_get_rbio(client), out, (int)io.out_n);
    }
    snprintf(w.why, sizeof(w.why), "%s", tls_why(server));
    w.was_resumed = SSL_session_reused(client);
    if (r == TLS_OK) {
        SSL_SESSION_free(w.session);
        w.session = SSL_SESSION_dup(SSL_get_session(client));
    }
    SSL_free(client);
    tls_free(&server);
    return r == TLS_OK;
}

static bool admits(const struct cert *c)
{
    return admits_visit(c, (struct visit){0});
}

static void expect_text(const char *text, const char *part)
{
    if (!text || !strstr(text, part)) {
        fail_msg("\"%s\" is not in \"%s\"", part, text ? text : "");
    }
}

static int setup(void **state)
{
    (void)state;
    memset(&w, 0, sizeof(w));
    w.now_s = 1800000000;
    tls_kit_init(&w.kit);
    w.root = issue((struct order){.name = "root", .extensions = CA});
    w.server = issue((struct order){.name = "server", .issuer = w.root});
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    for (size_t i = 0; i < w.certs_n; i++) {
        EVP_PKEY_free(w.certs[i].key);
        X509_free(w.certs[i].x509);
    }
    SSL_SESSION_free(w.session);
    tls_context_free(&w.context);
    tls_kit_fini(&w.kit);
    return 0;
}

// ---- stores -------------------------------------------------------------------------------------

static void test_the_chain_of_a_key_is_not_trusted(void **state)
{
    (void)state;
    const struct cert *named = issue((struct order){.name = "named", .extensions = CA});
    const struct cert *keys[] = {w.server, NULL};
    for (int trusts_keys = 0; trusts_keys < 2; trusts_keys++) {
        const char *path = write_pkcs12(keys, named, NULL);
        assert_true(start((struct tls_settings){
            .key_store = path, .trust_store = path, .trust_key_entries = trusts_keys}));
        assert_true(admits(issued_by(named)));
        assert_false(admits(issued_by(w.root)));
        assert_int_equal(admits(w.server), trusts_keys);
    }
    assert_false(start((struct tls_settings){.trust_store = write_pkcs12(keys, NULL, NULL)}));
    expect_text(w.why, "has no trusted certificate");
    const char *only_key = write_pkcs12(keys, NULL, NULL);
    w.context = tls_context_new(
        &(struct tls_settings){.trust_store = only_key, .trust_password = "secret"}, w.why);
    assert_non_null(w.context); // a port that checks no certificate needs no issuer

    assert_true(start((struct tls_settings){.trust_store = write_pkcs12(NULL, named, w.root)}));
    assert_false(admits(issued_by(w.root)));
    assert_true(start((struct tls_settings){.trust_store = write_pkcs12(NULL, NULL, w.root)}));
    assert_true(admits(issued_by(w.root)));
}

static void test_no_trust_store(void **state)
{
    (void)state;
    setenv("SSL_CERT_FILE", write_pem("system", w.root, false), 1);
    for (int system = 0; system < 2; system++) {
        assert_true(start((struct tls_settings){.system_issuers = system}));
        assert_int_equal(admits(issued_by(w.root)), system);
    }
    unsetenv("SSL_CERT_FILE");
}

static void test_several_keys(void **state)
{
    (void)state;
    const struct cert *keys[] = {
        issue((struct order){.issuer = w.root, .lasts_s = -DAY_S}), w.server,
        issue((struct order){.issuer = w.root, .key = EVP_RSA_gen(2048)}), NULL};
    trust(w.root, (struct tls_settings){.key_store = write_pkcs12(keys, NULL, NULL)});
    assert_true(admits_visit(w.server, (struct visit){.signatures = "ECDSA+SHA256"}));
    assert_int_equal(X509_cmp(SSL_SESSION_get0_peer(w.session), keys[1]->x509), 0);
    assert_true(admits_visit(keys[2], (struct visit){.signatures = "RSA-PSS+SHA256"}));
    assert_int_equal(X509_cmp(SSL_SESSION_get0_peer(w.session), keys[2]->x509), 0);
}

static void test_warnings(void **state)
{
    (void)state;
    const struct {
        struct order root;
        const char *says;
    } rows[] = {
        {{.extensions = CA, .lasts_s = -DAY_S}, "CN=app has expired"},
        {{.extensions = CA, .key = EVP_RSA_gen(1024)}, "CN=app has a key that is too short"},
        {{.extensions = CA, .digest = EVP_sha1()}, "CN=app is signed with SHA-1"},
        {{.extensions = CA "\nextendedKeyUsage=serverAuth"}, "without clientAuth"}};
    for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
        trust(issue(rows[i].root), (struct tls_settings){0});
        expect_text(w.context->warnings, rows[i].says);
    }
    trust(w.root, (struct tls_settings){0});
    assert_string_equal(w.context->warnings, "");
    const struct cert *any =
        issue((struct order){.extensions = "extendedKeyUsage=anyExtendedKeyUsage"});
    trust(w.root, (struct tls_settings){.key_store = write_pem("any", any, true)});
    expect_text(w.context->warnings, "CN=app lacks clientAuth or serverAuth");
    const struct cert *weak = issue((struct order){.issuer = w.root, .digest = EVP_sha1()});
    assert_false(start((struct tls_settings){.key_store = write_pem("weak", weak, true)}));
    expect_text(w.why, "CN=app is refused: it is signed with SHA-1");
}

// ---- chains -------------------------------------------------------------------------------------

static void test_no_setting_lowers_the_checks(void **state)
{
    (void)state;
    const struct cert *root =
        issue((struct order){.name = "rsa", .extensions = CA, .key = EVP_RSA_gen(2048)});
    const struct cert *md5 = issue((struct order){.issuer = root, .digest = EVP_md5()});
    const struct cert *short_key = issue((struct order){.issuer = root, .key = EVP_RSA_gen(512)});
    const struct tls_settings rows[] = {{.ciphers = "ALL:@SECLEVEL=0"},
                                        {.protocol = "TLSv1"},
                                        {.protocols = "TLSv1.2,TLSv1.1,TLSv1"}};
    for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
        struct visit v = {.version = TLS1_2_VERSION};
        trust(root, rows[i]);
        assert_true(admits_visit(issued_by(root), v));
        assert_false(admits_visit(md5, v));
        assert_false(admits_visit(short_key, v));
        assert_false(admits_visit(issued_by(root), (struct visit){.version = TLS1_VERSION}));
    }
    expect_text(w.context->warnings, "before TLS 1.2, which stays off");
    assert_false(start((struct tls_settings){.protocols = "TLSv1.1"}));
}

static void test_what_only_java_checks(void **state)
{
    (void)state;
#define EXPLICIT CA "\ncertificatePolicies=1.2.3\npolicyConstraints=requireExplicitPolicy:0"
#define LIMITED  CA "\nnameConstraints=critical,permitted;DNS:example.org"
    static const struct {
        const char *root, *middle, *name, *leaf, *says;
    } rows[] = {
        {CA, CA, NULL, "keyUsage=critical,digitalSignature", NULL},
        {CA, CA, NULL, "keyUsage=keyAgreement", "it needs digitalSignature"},
        {CA, CA, NULL, "crlDistributionPoints=critical,URI:http://example.org/", "critical"},
        {CA, CA, NULL, "1.2.3=ASN1:NULL\n1.2.03=ASN1:NULL", "twice"},
        {CA, CA, NULL, "certificatePolicies=critical,1.2.3", NULL},
        {CA, CA, NULL, "certificatePolicies=critical,@p\n[p]\npolicyIdentifier=1.2.3\nCPS=x",
         "critical"},
        {"keyUsage=keyCertSign", CA, NULL, NULL, "is refused"},
        {CA, EXPLICIT, NULL, "certificatePolicies=1.2.3", NULL},
        {CA, EXPLICIT, NULL, NULL, "policy"},
        {CA, LIMITED, "app.example.org", NULL, NULL},
        {CA, LIMITED, "Some Person", NULL, NULL},
        {CA, LIMITED, "admin", "subjectAltName=DNS:app.example.org", NULL},
        {CA, LIMITED, "admin", NULL, "name constraints"},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
        const struct cert *c = issue((struct order){.name = "top", .extensions = rows[i].root});
        trust(c, (struct tls_settings){0});
        c = issue((struct order){.name = "middle", .extensions = rows[i].middle, .issuer = c});
        c = issue((struct order){.name = rows[i].name, .extensions = rows[i].leaf, .issuer = c});
        if (admits(c) != !rows[i].says) {
            fail_msg("row %zu: %s", i, rows[i].says ? "it is admitted" : w.why);
        }
        expect_text(w.why, rows[i].says ? rows[i].says : "");
    }
    const struct cert *odd =
        issue((struct order){.name = "odd", .extensions = CA, .key = EVP_EC_gen("secp256k1")});
    trust(odd, (struct tls_settings){0});
    assert_false(admits(issued_by(odd)));
    expect_text(w.why, "curve");
    const struct cert *pinned =
        issue((struct order){.key = EVP_RSA_gen(2048), .digest = EVP_md5()});
    trust(pinned, (struct tls_settings){0});
    assert_false(admits(pinned));
    expect_text(w.why, "its signature needs");
}

// ---- hosts and sessions -------------------------------------------------------------------------

static void test_common_names(void **state)
{
    (void)state;
    X509 *bare = issue((struct order){.name = "*.example.org"})->x509;
    X509 *both =
        issue((struct order){.name = "zk1", .extensions = "subjectAltName=IP:10.0.0.1"})->x509;
    assert_true(hosts_match(bare, "ZK1.example.org.", "10.0.0.2"));
    assert_false(hosts_match(bare, "a.zk1.example.org", NULL));
    assert_true(hosts_match(both, "zk1", NULL));
    assert_true(hosts_match(both, "zk1", "10.0.0.1"));
    assert_false(hosts_match(both, "zk1", "10.0.0.2"));
    X509_NAME_add_entry_by_txt(X509_get_subject_name(both), "CN", MBSTRING_UTF8,
                               (const unsigned char *)"zk2", -1, -1, 0);
    assert_false(hosts_match(both, "zk1", NULL));
    assert_true(hosts_match(both, "zk2", NULL));
}

static void test_addresses_of_clients(void **state)
{
    (void)state;
    const struct cert *c =
        issue((struct order){.issuer = w.root, .extensions = "subjectAltName=IP:10.0.0.1"});
    trust(w.root, (struct tls_settings){.check_addresses = true});
    assert_true(admits_visit(c, (struct visit){.address = "10.0.0.1"}));
    assert_true(admits_visit(c, (struct visit){.address = "10.0.0.1", .resumes = true}));
    assert_true(w.was_resumed);
    assert_false(admits_visit(c, (struct visit){.address = "10.0.0.2", .resumes = true}));
    expect_text(w.why, "is for 10.0.0.1 and not for 10.0.0.2");
    assert_false(admits_visit(issued_by(w.root), (struct visit){.address = "127.0.0.1"}));
}

static void test_a_session_ends_with_its_chain(void **state)
{
    (void)state;
    for (int row = 0; row < 4; row++) {
        struct visit v = {.version = row / 2 ? TLS1_3_VERSION : TLS1_2_VERSION};
        const struct cert *c = issue((struct order){
            .name = "middle", .extensions = CA, .issuer = w.root, .lasts_s = row % 2 ? HOUR_S : 0});
        c = issue((struct order){.issuer = c, .lasts_s = row % 2 ? 0 : HOUR_S});
        trust(w.root, (struct tls_settings){0});
        assert_true(admits_visit(c, v));
        v.resumes = true;
        w.now_s += HOUR_S - 1;
        assert_true(admits_visit(c, v));
        assert_true(w.was_resumed);
        w.now_s += 2;
        assert_false(admits_visit(c, v));
        expect_text(w.why, "has expired");
    }
}

static void test_a_session_ends_with_its_context(void **state)
{
    (void)state;
    trust(w.root, (struct tls_settings){0});
    assert_true(admits(w.server));
    trust(issue((struct order){.name = "other", .extensions = CA}), (struct tls_settings){0});
    assert_false(admits_visit(w.server, (struct visit){.resumes = true}));
}

int main(void)
{
#define CASE(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
    const struct CMUnitTest tests[] = {
        CASE(test_the_chain_of_a_key_is_not_trusted),
        CASE(test_no_trust_store),
        CASE(test_several_keys),
        CASE(test_warnings),
        CASE(test_no_setting_lowers_the_checks),
        CASE(test_what_only_java_checks),
        CASE(test_common_names),
        CASE(test_addresses_of_clients),
        CASE(test_a_session_ends_with_its_chain),
        CASE(test_a_session_ends_with_its_context),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
