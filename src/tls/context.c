// SPDX-License-Identifier: Apache-2.0
#include "tls/context.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "tls/names.h"
#include "tls/openssl.h"
#include "tls/store.h"

static const char *prefix(const struct tls_settings *s)
{
    return s->prefix ? s->prefix : "";
}

// ---- versions and ciphers -----------------------------------------------------------------------

static int version_of(const char *name, size_t n)
{
    static const struct {
        const char *name;
        int version;
    } all[] = {{"TLSv1", TLS1_VERSION},
               {"TLSv1.0", TLS1_VERSION},
               {"TLSv1.1", TLS1_1_VERSION},
               {"TLSv1.2", TLS1_2_VERSION},
               {"TLSv1.3", TLS1_3_VERSION}};
    for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++) {
        if (strlen(all[i].name) == n && strncasecmp(all[i].name, name, n) == 0) {
            return all[i].version;
        }
    }
    return 0;
}

static bool is_blank(char c)
{
    return c == ' ' || c == '\t';
}

// The next word of a list that is separated by commas (or colons), without blanks around it.
static const char *next_word(const char **at, size_t *n)
{
    const char *w = *at + strspn(*at, ",: \t");
    *n = strcspn(w, ",:");
    *at = w + *n;
    while (*n && is_blank(w[*n - 1])) {
        --*n;
    }
    return *n ? w : NULL;
}

static bool set_versions(SSL_CTX *ctx, const struct tls_settings *s, char why[TLS_WHY])
{
    int lowest = 0, highest = 0;
    uint64_t gaps = SSL_OP_NO_TLSv1_1 | SSL_OP_NO_TLSv1_2; // a range would include them
    size_t n;
    const char *at = s->protocols ? s->protocols : "", *w;
    while ((w = next_word(&at, &n)) != NULL) {
        int v = version_of(w, n);
        if (!v) {
            snprintf(why, TLS_WHY, "%senabledProtocols=%.200s: must be of TLSv1.2 and TLSv1.3",
                     prefix(s), s->protocols);
            return false;
        }
        lowest = !lowest || v < lowest ? v : lowest;
        highest = v > highest ? v : highest;
        gaps &= v == TLS1_1_VERSION ? ~SSL_OP_NO_TLSv1_1 : ~UINT64_C(0);
        gaps &= v == TLS1_2_VERSION ? ~SSL_OP_NO_TLSv1_2 : ~UINT64_C(0);
    }
    SSL_CTX_set_options(ctx, lowest ? gaps : 0);
    if (!lowest) { // the system's configuration may ask for more than TLS 1.2
        int least = (int)SSL_CTX_get_min_proto_version(ctx);
        lowest = least > TLS1_2_VERSION ? least : TLS1_2_VERSION;
        highest = s->protocol ? version_of(s->protocol, strlen(s->protocol)) : 0;
        lowest = highest && highest < lowest ? highest : lowest;
    }
    if (lowest < TLS1_2_VERSION) {
        SSL_CTX_set_security_level(ctx, 0); // the older versions need SHA-1
    }
    return SSL_CTX_set_min_proto_version(ctx, lowest) &&
           SSL_CTX_set_max_proto_version(ctx, highest);
}

static bool is_standard(const char *name)
{
    return strncmp(name, "TLS_", 4) == 0 || strncmp(name, "SSL_", 4) == 0;
}

bool tls_lacks_cipher(const char *name)
{
    return is_standard(name) && strcmp(OPENSSL_cipher_name(name), "(NONE)") == 0;
}

// OpenSSL has one list for TLS 1.3, and one for the older versions.
struct cipher_lists {
    char old[8192], new[512];
    bool has_words;
    bool has_standard_names; // the others are names or patterns of OpenSSL, for the old list
};

static void add_cipher(struct cipher_lists *l, const char *w, size_t n)
{
    char name[128];
    snprintf(name, sizeof(name), "%.*s", (int)n, w);
    l->has_words = true;
    l->has_standard_names |= is_standard(name);
    if (tls_lacks_cipher(name) || strstr(name, "_SCSV")) { // Java lists these signals as ciphers
        return;
    }
    bool is_new = is_standard(name) && !strstr(name, "_WITH_");
    char *to = is_new ? l->new : l->old;
    size_t used = strlen(to), room = (is_new ? sizeof(l->new) : sizeof(l->old)) - used;
    const char *own = is_standard(name) ? OPENSSL_cipher_name(name) : name;
    if (strlen(own) + 1 < room) {
        snprintf(to + used, room, "%s%s", used ? ":" : "", own);
    }
}

// Without a setting the ciphers are those of the system's configuration that have forward secrecy.
static bool set_usual_ciphers(SSL_CTX *ctx)
{
    const STACK_OF(SSL_CIPHER) *all = SSL_CTX_get_ciphers(ctx);
    char names[8192] = "";
    size_t n = 0;
    for (int i = 0; i < sk_SSL_CIPHER_num(all); i++) {
        const SSL_CIPHER *c = sk_SSL_CIPHER_value(all, i);
        if (SSL_CIPHER_get_kx_nid(c) == NID_kx_ecdhe && n < sizeof(names) - 100) {
            n += (size_t)snprintf(names + n, 100, "%s%s", n ? ":" : "", SSL_CIPHER_get_name(c));
        }
    }
    return n == 0 || SSL_CTX_set_cipher_list(ctx, names);
}

// Java enables only the ciphers that are named. A version without any must be turned off, or
// OpenSSL would use its default list for it. False: no version is left.
static bool drop_versions_without_ciphers(SSL_CTX *ctx, const struct cipher_lists *l)
{
    long lowest = SSL_CTX_get_min_proto_version(ctx), highest = SSL_CTX_get_max_proto_version(ctx);
    if (!l->old[0]) {
        return (!highest || highest >= TLS1_3_VERSION) &&
               SSL_CTX_set_min_proto_version(ctx, TLS1_3_VERSION);
    }
    if (!l->new[0] && l->has_standard_names && (!highest || highest >= TLS1_3_VERSION)) {
        return lowest < TLS1_3_VERSION && SSL_CTX_set_max_proto_version(ctx, TLS1_2_VERSION);
    }
    return true;
}

static bool set_ciphers(SSL_CTX *ctx, const struct tls_settings *s, char why[TLS_WHY])
{
    struct cipher_lists l = {0};
    size_t n;
    const char *at = s->ciphers ? s->ciphers : "", *w;
    while ((w = next_word(&at, &n)) != NULL) {
        add_cipher(&l, w, n);
    }
    if (!l.has_words) {
        return set_usual_ciphers(ctx);
    }
    bool known = (l.old[0] || l.new[0]) && (!l.old[0] || SSL_CTX_set_cipher_list(ctx, l.old)) &&
                 (!l.new[0] || SSL_CTX_set_ciphersuites(ctx, l.new));
    if (known && drop_versions_without_ciphers(ctx, &l)) {
        return true;
    }
    snprintf(why, TLS_WHY, "%sciphersuites=%.300s: %s", prefix(s), s->ciphers,
             known ? "none of these ciphers belongs to an enabled version of TLS"
                   : "OpenSSL knows none of these ciphers");
    return false;
}

// ---- files --------------------------------------------------------------------------------------

static bool read_store(const struct tls_settings *s, bool keys, struct store *store,
                       char why[TLS_WHY])
{
    const char *path = keys ? s->key_store : s->trust_store;
    const char *password = keys ? s->key_password : s->trust_password;
    const char *file = keys ? s->key_password_file : s->trust_password_file;
    char *read = file && file[0] ? store_read_password(file, why) : NULL;
    if (file && file[0] && !read) {
        return false;
    }
    const char *text = keys ? s->key_text : s->trust_text;
    password = read ? read : password;
    bool good = text   ? store_read_text(path, text, password, keys, store, why)
                : keys ? store_read_keys(path, password, s->key_entry_password, store, why)
                       : store_read(path, password, false, store, why);
    tls_text_free(read);
    return good;
}

// The certificate of the key may be anywhere in the file. The others complete its chain.
static int find_own(const struct store *store)
{
    for (int i = 0; i < sk_X509_num(store->certs); i++) {
        if (X509_check_private_key(sk_X509_value(store->certs, i), store->key) == 1) {
            return i;
        }
    }
    return -1;
}

static int64_t seconds_of(const ASN1_TIME *t)
{
    struct tm tm;
    return ASN1_TIME_to_tm(t, &tm) ? (int64_t)timegm(&tm) : 0;
}

static bool use_keys(struct tls_context *c, const struct tls_settings *s, char why[TLS_WHY])
{
    struct store store;
    if (!s->key_store) {
        return true;
    }
    if (!read_store(s, true, &store, why)) {
        return false;
    }
    int own = find_own(&store);
    bool good = own >= 0;
    if (good) {
        X509 *cert = sk_X509_value(store.certs, own);
        good = SSL_CTX_use_certificate(c->ssl, cert) && SSL_CTX_use_PrivateKey(c->ssl, store.key);
        for (int i = 0; good && i < sk_X509_num(store.certs); i++) {
            good = i == own || SSL_CTX_add1_chain_cert(c->ssl, sk_X509_value(store.certs, i));
        }
        c->has_certificate = true;
        c->not_before_s = seconds_of(X509_get0_notBefore(cert));
        c->not_after_s = seconds_of(X509_get0_notAfter(cert));
    }
    if (!good) {
        const char *reason = own < 0 ? NULL : ERR_reason_error_string(ERR_peek_error());
        snprintf(why, TLS_WHY, "%.300s: %s", s->key_store,
                 reason ? reason : "none of its certificates belongs to the private key");
    }
    store_fini(&store);
    return good;
}

static bool use_trust(struct tls_context *c, const struct tls_settings *s, char why[TLS_WHY])
{
    struct store store;
    X509_STORE *to = SSL_CTX_get_cert_store(c->ssl);
    if (!s->trust_store) {
        return SSL_CTX_set_default_verify_paths(c->ssl);
    }
    if (!read_store(s, false, &store, why)) {
        return false;
    }
    bool good = true;
    for (int i = 0; good && i < sk_X509_num(store.certs); i++) {
        good = X509_STORE_add_cert(to, sk_X509_value(store.certs, i));
    }
    int lists = sk_X509_CRL_num(store.crls);
    for (int i = 0; good && s->crl && i < lists; i++) {
        good = X509_STORE_add_crl(to, sk_X509_CRL_value(store.crls, i));
    }
    store_fini(&store);
    if (good && s->crl && lists == 0) {
        snprintf(why, TLS_WHY,
                 "%scrl=true: %.200s has no revocation list; append the lists of its issuers "
                 "(BEGIN X509 CRL)",
                 prefix(s), s->trust_store);
        return false;
    }
    // Java trusts every certificate in the store, and not only those that are self-signed.
    X509_STORE_set_flags(to, X509_V_FLAG_PARTIAL_CHAIN |
                                 (s->crl ? X509_V_FLAG_CRL_CHECK | X509_V_FLAG_CRL_CHECK_ALL : 0));
    return good;
}

// ---- life ---------------------------------------------------------------------------------------

static bool fill(struct tls_context *c, const struct tls_settings *s, char why[TLS_WHY])
{
    static const unsigned char session_context[] = "reeve";
    c->client_auth = s->client_auth;
    c->check_hosts = s->check_hosts;
    c->ssl = SSL_CTX_new(TLS_method());
    if (!c->ssl) {
        return false;
    }
    SSL_CTX_set_options(c->ssl, SSL_OP_NO_RENEGOTIATION | SSL_OP_IGNORE_UNEXPECTED_EOF |
                                    SSL_OP_NO_COMPRESSION);
    // An idle connection has no buffers.
    SSL_CTX_set_mode(c->ssl, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_ENABLE_PARTIAL_WRITE |
                                 SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
    // A client that returns resumes its session with a ticket, which costs this side no memory. A
    // new context has other keys for tickets, so renewed files count for everybody.
    SSL_CTX_set_session_cache_mode(c->ssl, SSL_SESS_CACHE_OFF);
    SSL_CTX_set_session_id_context(c->ssl, session_context, sizeof(session_context));
    SSL_CTX_set_num_tickets(c->ssl, 1);
    return set_versions(c->ssl, s, why) && set_ciphers(c->ssl, s, why) && use_keys(c, s, why) &&
           use_trust(c, s, why);
}

struct tls_context *tls_context_new(const struct tls_settings *s, char why[TLS_WHY])
{
    struct tls_context *c = OPENSSL_zalloc(sizeof(*c));
    snprintf(why, TLS_WHY, "there is no memory for TLS");
    if (c && !fill(c, s, why)) {
        tls_context_free(&c);
    }
    ERR_clear_error();
    return c;
}

void tls_context_free(struct tls_context **c)
{
    if (*c) {
        SSL_CTX_free((*c)->ssl);
        OPENSSL_free(*c);
        *c = NULL;
    }
}
