// SPDX-License-Identifier: Apache-2.0
#include "broker/config/tls.h"

#include <string.h>

#include "broker/config/listeners.h"
#include "broker/config/principal_rules.h"

static const struct {
    const char *key;
    size_t at;
} texts[] = {
    [KTLS_KEY_STORE] = {"ssl.keystore.location", offsetof(struct ktls, key_store)},
    [KTLS_STORE_PASSWORD] = {"ssl.keystore.password", offsetof(struct ktls, store_password)},
    [KTLS_KEY_PASSWORD] = {"ssl.key.password", offsetof(struct ktls, key_password)},
    [KTLS_KEY] = {"ssl.keystore.key", offsetof(struct ktls, key)},
    [KTLS_CHAIN] = {"ssl.keystore.certificate.chain", offsetof(struct ktls, chain)},
    [KTLS_TRUST_STORE] = {"ssl.truststore.location", offsetof(struct ktls, trust_store)},
    [KTLS_TRUST_PASSWORD] = {"ssl.truststore.password", offsetof(struct ktls, trust_password)},
    [KTLS_ISSUERS] = {"ssl.truststore.certificates", offsetof(struct ktls, issuers)},
    {"ssl.client.auth", offsetof(struct ktls, client_auth)},
    {"ssl.enabled.protocols", offsetof(struct ktls, protocols)},
    {"ssl.cipher.suites", offsetof(struct ktls, ciphers)},
    {"ssl.endpoint.identification.algorithm", offsetof(struct ktls, check_hosts)},
};
enum { TEXTS = sizeof(texts) / sizeof(*texts) };

static const char **field_of(struct ktls *t, size_t i)
{
    return (const char **)(void *)((uint8_t *)t + texts[i].at);
}

const char *ktls_store_key_name(enum ktls_store_key key)
{
    return texts[key].key;
}

enum ktls_store_key ktls_store_key_of(const struct ksetting *row)
{
    enum ktls_store_key key = 0;
    while (key < KTLS_STORE_KEYS && (!row || strcmp(row->key, texts[key].key) != 0)) {
        key++;
    }
    return key;
}

const char **ktls_store_field(struct ktls *t, enum ktls_store_key key)
{
    return field_of(t, key);
}

static const char *or_null(const char *text)
{
    return *text ? text : NULL;
}

struct env_stores ktls_stores(const struct ktls *t)
{
    // Kafka has a password for the file and one for the key in it, which are the same in PKCS12.
    const char *password = !t->own_pem && *t->store_password ? t->store_password : t->key_password;
    return (struct env_stores){
        .key_store = t->own_pem ? texts[KTLS_KEY].key : or_null(t->key_store),
        .key_text = t->own_pem,
        .key_password = or_null(password),
        .key_entry_password = or_null(t->key_password),
        .trust_store = t->issuers_pem ? texts[KTLS_ISSUERS].key : or_null(t->trust_store),
        .trust_text = t->issuers_pem,
        .trust_password = or_null(t->trust_password)};
}

// ---- PEM

// PEM in server.properties has blanks in place of line breaks. OpenSSL needs the line breaks.
static void put_pem(const char *text, struct buf *to)
{
    enum { LINE = 64 };
    for (const char *at; (at = strstr(text, "-----BEGIN "));) {
        const char *head = strstr(at + 11, "-----"), *end = head ? strstr(head, "-----END ") : NULL;
        const char *tail = end ? strstr(end + 9, "-----") : NULL;
        if (!tail) {
            break;
        }
        head += 5;
        buf_put(to, at, (size_t)(head - at));
        size_t n = 0;
        for (; head < end; head++) {
            if (*head > ' ') {
                buf_fmt(to, "%s%c", n++ % LINE ? "" : "\n", *head);
            }
        }
        text = tail + 5;
        buf_fmt(to, "\n%.*s\n", (int)(text - end), end);
    }
}

static const char *make_pem(struct arena *mem, const char *key, const char *certificates)
{
    struct buf b = {0};
    put_pem(key, &b);
    put_pem(certificates, &b);
    buf_put_u8(&b, 0);
    const char *text = (const char *)arena_copy(mem, buf_slice(&b)).p;
    buf_fini(&b);
    return text;
}

void ktls_lay_out_pem(struct ktls *t, struct arena *mem)
{
    t->own_pem = *t->key ? make_pem(mem, t->key, t->chain) : NULL;
    t->issuers_pem = *t->issuers ? make_pem(mem, "", t->issuers) : NULL;
}

// ---- one listener

static enum err check(const struct ksettings *s, const struct klistener *l, struct buf *why)
{
    const struct ktls *t = &l->tls;
    const char *auth = t->client_auth;
    bool needs_key = !klisteners_are_outgoing(s) || *t->key || *t->chain;
    if (needs_key && !*t->key_store && (!*t->key || !*t->chain)) {
        buf_fmt(why,
                "%s%s needs a certificate: set ssl.keystore.location to a PEM, PKCS12 or JKS "
                "file with the private key and its certificate, or ssl.keystore.key and "
                "ssl.keystore.certificate.chain",
                klisteners_prefix(s), l->name);
        return ERR_INVALID;
    }
    if (*t->key_store && (*t->key || *t->chain)) {
        buf_fmt(why,
                "%s%s has its certificate twice: in ssl.keystore.location and in "
                "ssl.keystore.key or ssl.keystore.certificate.chain",
                klisteners_prefix(s), l->name);
        return ERR_INVALID;
    }
    if (*t->trust_store && *t->issuers) {
        buf_fmt(why,
                "%s%s has its issuers twice: in ssl.truststore.location and in "
                "ssl.truststore.certificates",
                klisteners_prefix(s), l->name);
        return ERR_INVALID;
    }
    if (strcmp(auth, "none") != 0 && strcmp(auth, "requested") != 0 &&
        strcmp(auth, "required") != 0) {
        buf_fmt(why, "ssl.client.auth=%s: must be none, requested or required", auth);
        return ERR_INVALID;
    }
    return ERR_OK;
}

// A custom SSL engine cannot be ignored: the listener could admit peers that the class refuses.
static enum err check_engine(struct ksettings *s, const struct klistener *l, struct buf *why)
{
    static const char key[] = "ssl.engine.factory.class";
    const struct kgiven *g = ksettings_own_of_listener(s, l->name, key);
    g = g ? g : ksettings_given(s, slice_str(key));
    if (!g || !*g->value ||
        strcmp(g->value, "org.apache.kafka.common.security.ssl.DefaultSslEngineFactory") == 0) {
        return ERR_OK;
    }
    ksettings_blame(g, why);
    buf_fmt(why, "a Java class that decides who gets in cannot be loaded; take the line out to "
                 "start without it");
    return ERR_UNSUPPORTED;
}

static enum err read_listener(struct ksettings *s, struct klistener *l, struct buf *warnings,
                              struct buf *why)
{
    for (size_t i = 0; i < TEXTS; i++) {
        *field_of(&l->tls, i) = ksettings_of_listener(s, l->name, texts[i].key);
    }
    l->tls.asks_certificates = strcmp(l->tls.client_auth, "none") != 0;
    // As in Kafka, the broker-wide ssl.client.auth does not apply to listeners with SASL.
    const struct kgiven *auth = ksettings_own_of_listener(s, l->name, "ssl.client.auth");
    if (klisteners_are_outgoing(s)) {
        l->tls.client_auth = "none";
    } else if (l->sasl.is_on && !auth && strcmp(l->tls.client_auth, "none") != 0) {
        buf_fmt(warnings,
                "ssl.client.auth has no effect on %s, which has SASL; only "
                "listener.name.%s.ssl.client.auth has\n",
                l->name, l->name);
        l->tls.client_auth = "none";
    }
    ktls_lay_out_pem(&l->tls, &s->mem);
    const char *rules = ksettings_of_listener(s, l->name, "ssl.principal.mapping.rules");
    enum err e = l->sasl.is_on ? ERR_OK : kprincipal_rules_read(rules, &s->mem, &l->subjects, why);
    e = e ? e : check_engine(s, l, why);
    return e ? e : check(s, l, why);
}

// ---- all listeners

enum err ktls_read(struct ksettings *s, struct buf *warnings, struct buf *why)
{
    enum err e = ERR_OK;
    for (size_t i = 0; i < s->listeners_n && e == ERR_OK; i++) {
        if (s->listeners[i].tls.is_on) {
            e = read_listener(s, &s->listeners[i], warnings, why);
        }
    }
    return e;
}

const struct klistener *ktls_find_listener(const struct ksettings *s, struct slice name)
{
    for (; s; s = s->quorum) {
        for (const struct klistener *l = s->listeners; l < s->listeners + s->listeners_n; l++) {
            if (l->tls.is_on && ksetting_same_word(slice_str(l->name), name)) {
                return l;
            }
        }
    }
    return NULL;
}
