// SPDX-License-Identifier: Apache-2.0
//
// The text is written from what a client would use, and not copied from the file. So it has only
// keys that brokers accept (outbound/foreign/text.c), and no secret that the link does not need.
#include "broker/outbound/os/link_text.h"

#include "base/properties.h"
#include "base/slice_text.h"
#include "broker/config/iam.h"
#include "broker/config/jaas.h"
#include "broker/config/oauth.h"
#include "broker/config/tls.h"
#include "broker/limits.h"
#include "broker/outbound/os/listeners_tls.h"
#include "broker/outbound/os/own_client.h"
#include "os/env_uv.h"
#include "tls/store.h"

#define MODULES "org.apache.kafka.common.security."

// Writes a key and its value, unless that is empty.
typedef void put_fn(struct buf *to, const char *key, struct slice value);

static void put_line(struct buf *to, const char *key, struct slice value)
{
    struct buf escaped = {0};
    properties_put_value(&escaped, value);
    if (value.n) {
        buf_fmt(to, "%s=", key);
        for (size_t i = 0; i < escaped.n; i++) {
            buf_fmt(to, escaped.p[i] < ' ' ? "\\u%04x" : "%c", escaped.p[i]);
        }
        buf_put_u8(to, '\n');
    }
    buf_fini(&escaped);
}

// Unlike the value of a line, that of a login module keeps the blanks at its ends.
static void put_option(struct buf *to, const char *key, struct slice value)
{
    if (value.n) {
        buf_fmt(to, " %s=\"", key);
        for (size_t i = 0; i < value.n; i++) {
            uint8_t c = value.p[i];
            buf_fmt(to, c < ' ' ? "\\%03o" : c == '"' || c == '\\' ? "\\%c" : "%c", c);
        }
        buf_put_u8(to, '"');
    }
}

// ---- stores

static bool put_pem(struct buf *to, put_fn *put, enum ktls_store_key key, const struct store *s)
{
    char *pem = store_fmt_pem(s);
    if (!pem) {
        return false;
    }
    for (char *c = pem; (c = strchr(c, '\n'));) {
        *c = ' ';
    }
    put(to, ktls_store_key_name(key), slice_trim(slice_str(pem)));
    tls_text_free(pem);
    return true;
}

// A store may have several keys, so a context chooses one, as it does for a connection.
static bool put_key(struct buf *to, put_fn *put, struct env_stores stores, char why[TLS_WHY])
{
    struct tls_settings settings = {0};
    stores.trust_store = NULL;
    env_uv_put_stores(&settings, &stores);
    struct tls_context *c = tls_context_new(&settings, why);
    if (!c) {
        return false;
    }
    STACK_OF(X509) *chain = NULL;
    SSL_CTX_get0_chain_certs(c->ssl, &chain);
    chain = chain ? sk_X509_dup(chain) : sk_X509_new_null();
    snprintf(why, TLS_WHY, "%.400s: its key cannot be written as PEM", stores.key_store);
    bool good =
        chain && sk_X509_unshift(chain, SSL_CTX_get0_certificate(c->ssl)) &&
        put_pem(to, put, KTLS_KEY, &(struct store){.key = SSL_CTX_get0_privatekey(c->ssl)}) &&
        put_pem(to, put, KTLS_CHAIN, &(struct store){.certs = chain});
    sk_X509_free(chain);
    tls_context_free(&c);
    return good;
}

// Stores that were joined from several lists have many issuers twice.
static void drop_duplicates(STACK_OF(X509) * certs)
{
    enum { COMPARED_MAX = 2000 }; // a link cannot hold that many different ones
    for (int i = 1; i < sk_X509_num(certs) && i < COMPARED_MAX;) {
        int same = 0;
        while (same < i && X509_cmp(sk_X509_value(certs, same), sk_X509_value(certs, i)) != 0) {
            same++;
        }
        if (same < i) {
            X509_free(sk_X509_delete(certs, i));
        } else {
            i++;
        }
    }
}

static bool put_issuers(struct buf *to, put_fn *put, const struct env_stores *s, char why[TLS_WHY])
{
    struct store store;
    bool good = s->trust_text
                    ? store_read_text(s->trust_store, s->trust_text, NULL, false, &store, why)
                    : store_read(s->trust_store, s->trust_password, false, &store, why);
    if (good) {
        snprintf(why, TLS_WHY, "%.400s: its issuers cannot be written as PEM", s->trust_store);
        drop_duplicates(store.certs);
        good = put_pem(to, put, KTLS_ISSUERS, &store);
        store_fini(&store);
    }
    return good;
}

static struct env_stores stores_of(const struct ktls *t)
{
    struct env_stores stores = ktls_stores(t);
    secure_default_trust(&stores.trust_store, &stores.trust_password);
    return stores;
}

static bool put_stores(struct buf *to, put_fn *put, struct env_stores stores, struct buf *why)
{
    char wrong[TLS_WHY];
    bool good = (!stores.key_store || put_key(to, put, stores, wrong)) &&
                (!stores.trust_store || put_issuers(to, put, &stores, wrong));
    if (!good) {
        buf_fmt(why, "%s", wrong);
    }
    return good;
}

static bool put_tls(struct buf *to, const struct ktls *t, struct buf *why)
{
    put_line(to, "ssl.enabled.protocols", slice_str(t->protocols));
    put_line(to, "ssl.cipher.suites", slice_str(t->ciphers));
    if (!*t->check_hosts) {
        buf_fmt(to, "ssl.endpoint.identification.algorithm=\n");
    }
    return put_stores(to, put_line, stores_of(t), why);
}

// ---- logins

static bool have_same_issuers(struct env_stores a, struct env_stores b)
{
    return a.trust_store && slice_eq(slice_str(a.trust_store), slice_str(b.trust_store)) &&
           slice_eq(slice_str(a.trust_text), slice_str(b.trust_text));
}

static bool put_oauth(struct buf *to, struct buf *module, struct ksettings *s, struct buf *why)
{
    const struct koauth_settings *o = s->listeners->sasl.oauth;
    put_line(to, o->token.key, slice_str(o->token.url));
    put_line(to, "sasl.oauthbearer.sub.claim.name", slice_str(o->subject_claim));
    buf_fmt(module, MODULES "oauthbearer.OAuthBearerLoginModule required");
    for (struct slice rest = slice_str(o->extensions); rest.n;) {
        struct slice value = ksetting_next_word(&rest, '\1'), key = ksetting_next_word(&value, '=');
        put_option(module, arena_fmt(&s->mem, "extension_%.*s", SLICE_ARG(key)), value);
    }
    if (o->token.path) {
        return true;
    }
    put_option(module, "clientId",
               slice_str(*s->oauth_client_id ? s->oauth_client_id : o->client_id));
    put_option(module, "clientSecret",
               slice_str(*s->oauth_client_secret ? s->oauth_client_secret : o->client_secret));
    put_option(module, "scope", slice_str(*s->oauth_scope ? s->oauth_scope : o->scope));
    // Earlier releases lack the option, so it is used only for a store that does not fit twice.
    struct env_stores stores = stores_of(&o->tls);
    if (to->n > KLIMIT_LINK_CLIENT_BYTES / 2 && s->listeners->tls.is_on &&
        have_same_issuers(stores, stores_of(&s->listeners->tls))) {
        put_option(module, KOAUTH_SAME_TRUST, SLICE_LIT("true"));
        stores.trust_store = NULL;
    }
    return put_stores(module, put_option, stores, why);
}

// Without options there is no login module, which brokers would have to store as a secret.
static void put_iam(struct buf *to, const struct ksasl *as)
{
    struct buf module = {0};
    put_line(to, KIAM_HANDLER_KEY, slice_str(as->oauth ? KIAM_TOKEN_HANDLER : ""));
    buf_fmt(&module, as->oauth ? MODULES "oauthbearer.OAuthBearerLoginModule required"
                               : KIAM_PACKAGE "IAMLoginModule required");
    for (size_t i = 0; i < as->iam->options_n; i++) {
        put_option(&module, (const char *)as->iam->options[i].key.p, as->iam->options[i].value);
    }
    buf_put_u8(&module, ';');
    put_line(to, "sasl.jaas.config", as->iam->options_n ? buf_slice(&module) : SLICE_NULL);
    buf_fini(&module);
}

static bool put_login(struct buf *to, struct ksettings *s, struct buf *why)
{
    const struct ksasl *as = &s->listeners->sasl;
    put_line(to, "sasl.mechanism", slice_str(ksasl_name(as->own_mechanism)));
    if (as->iam) {
        put_iam(to, as);
        return true;
    }
    if (as->own_mechanism == KSASL_GSSAPI) {
        put_line(to, "sasl.kerberos.principal", slice_str(as->kerberos.principal));
        put_line(to, "sasl.kerberos.keytab", slice_str(as->kerberos.keytab));
        put_line(to, "sasl.kerberos.service.name", slice_str(as->kerberos.service));
        return true;
    }
    struct buf module = {0};
    bool good = !as->oauth || put_oauth(to, &module, s, why);
    if (!as->oauth) {
        buf_fmt(&module, MODULES "%sLoginModule required",
                as->own_mechanism == KSASL_PLAIN ? "plain.Plain" : "scram.Scram");
        put_option(&module, "username", as->own.name);
        put_option(&module, "password", as->own.password);
    }
    buf_put_u8(&module, ';');
    put_line(to, "sasl.jaas.config", buf_slice(&module));
    buf_fini(&module);
    return good;
}

// ---- all of it

// The content of a store tells its type.
static bool is_harmless(struct slice key)
{
    return slice_ends_with(key, "store.type") || slice_has_prefix(key, SLICE_LIT("config.provid"));
}

static bool check_keys(const struct ksettings *s, struct buf *warnings, struct buf *why)
{
    for (size_t i = 0; i < s->given_n; i++) {
        const struct kgiven *g = s->given[i];
        if (g->later || !*g->value || is_harmless(g->name.name)) {
            continue;
        }
        if (strcmp(g->key, "reeve.via") == 0) {
            buf_fmt(why, "%s: a link cannot use reeve.via, because the brokers dial the source",
                    g->where);
            return false;
        }
        if (strcmp(g->key, "ssl.crl.location") == 0 && s->listeners->tls.is_on) {
            buf_fmt(why,
                    "%s: ssl.crl.location is not supported, so revoked certificates would be "
                    "accepted; take the line out to go on without it",
                    g->where);
            return false;
        }
        if (!g->is_used) {
            buf_fmt(warnings, "%s: %s has no effect on a link\n", g->where, g->key);
        }
    }
    return true;
}

static bool put_all(struct buf *to, struct ksettings *s, const struct kclient_settings *own,
                    struct buf *why)
{
    const struct kgiven *servers = ksettings_given(s, SLICE_LIT("bootstrap.servers"));
    const struct klistener *l = s->listeners;
    if (!servers || !*servers->value) {
        buf_fmt(why, "a link needs the address of its source");
        return false;
    }
    put_line(to, servers->key, slice_str(servers->value));
    put_line(to, "security.protocol", slice_str(l->protocol));
    put_line(to, "client.id", slice_str(own->client_id));
    if (own->timeout_ms) {
        buf_fmt(to, "default.api.timeout.ms=%d\n", own->timeout_ms);
    }
    return (!l->tls.is_on || put_tls(to, &l->tls, why)) &&
           (!l->sasl.is_on || put_login(to, s, why));
}

bool klink_text_make(const char *hosts, const char *file, struct buf *text, struct buf *warnings,
                     struct buf *why)
{
    struct kown_client *c = kown_client_new(file, (const char *[]){NULL}, warnings, why);
    if (!c) {
        return false;
    }
    struct ksettings *s = kown_client_settings(c);
    struct kclient_settings own;
    if (hosts) {
        ksettings_set(s, SLICE_LIT("bootstrap.servers"), slice_str(hosts));
    }
    bool good = kown_client_finish(c, &own, warnings, why) == ERR_OK &&
                check_keys(s, warnings, why) && put_all(text, s, &own, why);
    if (good && text->n > KLIMIT_LINK_CLIENT_BYTES) {
        buf_fmt(why,
                "the link's settings have %zu bytes with their certificates, and at most %d fit "
                "(" KLIMIT_NAME(LINK_CLIENT_BYTES) "); use a trust store with only the source's "
                                                   "issuers, or none, so that each broker trusts "
                                                   "those of its system",
                text->n, KLIMIT_LINK_CLIENT_BYTES);
        good = false;
    }
    kown_client_free(&c);
    return good;
}
