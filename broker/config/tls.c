// SPDX-License-Identifier: Apache-2.0
#include "broker/config/tls.h"

#include <string.h>

#include "broker/config/listeners.h"
#include "broker/config/principal_rules.h"

static const struct {
    const char *key;
    size_t at;
} texts[] = {
    {"ssl.keystore.location", offsetof(struct ktls, key_store)},
    {"ssl.keystore.password", offsetof(struct ktls, store_password)},
    {"ssl.key.password", offsetof(struct ktls, key_password)},
    {"ssl.truststore.location", offsetof(struct ktls, trust_store)},
    {"ssl.truststore.password", offsetof(struct ktls, trust_password)},
    {"ssl.keystore.key", offsetof(struct ktls, key)},
    {"ssl.keystore.certificate.chain", offsetof(struct ktls, chain)},
    {"ssl.truststore.certificates", offsetof(struct ktls, issuers)},
    {"ssl.client.auth", offsetof(struct ktls, client_auth)},
    {"ssl.enabled.protocols", offsetof(struct ktls, protocols)},
    {"ssl.cipher.suites", offsetof(struct ktls, ciphers)},
    {"ssl.endpoint.identification.algorithm", offsetof(struct ktls, check_hosts)},
};
enum { TEXTS = sizeof(texts) / sizeof(*texts) };

static const char *text_of(const struct ktls *t, size_t i)
{
    return *(const char *const *)(const void *)((const uint8_t *)t + texts[i].at);
}

static bool have_same_settings(const struct ktls *a, const struct ktls *b)
{
    bool all = true;
    for (size_t i = 0; i < TEXTS; i++) {
        all &= strcmp(text_of(a, i), text_of(b, i)) == 0;
    }
    return all;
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

static const char *make_pem(struct ksettings *s, const char *key, const char *certificates)
{
    struct buf b = {0};
    put_pem(key, &b);
    put_pem(certificates, &b);
    buf_put_u8(&b, 0);
    const char *text = (const char *)arena_copy(&s->mem, buf_slice(&b)).p;
    buf_fini(&b);
    return text;
}

// ---- one listener

static enum err check(const struct ksettings *s, const struct klistener *l, struct buf *why)
{
    const struct ktls *t = &l->tls;
    const char *auth = t->client_auth;
    bool needs_key = !klisteners_are_outgoing(s) || *t->key || *t->chain;
    if (needs_key && !*t->key_store && (!*t->key || !*t->chain)) {
        buf_fmt(
            why,
            "listeners: %s needs a certificate: set ssl.keystore.location to a PEM, PKCS12 or JKS "
            "file with the private key and its certificate, or ssl.keystore.key and "
            "ssl.keystore.certificate.chain",
            l->name);
        return ERR_INVALID;
    }
    if (*t->key_store && (*t->key || *t->chain)) {
        buf_fmt(why,
                "listeners: %s has its certificate twice: in ssl.keystore.location and in "
                "ssl.keystore.key or ssl.keystore.certificate.chain",
                l->name);
        return ERR_INVALID;
    }
    if (*t->trust_store && *t->issuers) {
        buf_fmt(why,
                "listeners: %s has its issuers twice: in ssl.truststore.location and in "
                "ssl.truststore.certificates",
                l->name);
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
        const char **at = (const char **)(void *)((uint8_t *)&l->tls + texts[i].at);
        *at = ksettings_of_listener(s, l->name, texts[i].key);
    }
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
    l->tls.own_pem = *l->tls.key ? make_pem(s, l->tls.key, l->tls.chain) : NULL;
    l->tls.issuers_pem = *l->tls.issuers ? make_pem(s, "", l->tls.issuers) : NULL;
    const char *rules = ksettings_of_listener(s, l->name, "ssl.principal.mapping.rules");
    enum err e = l->sasl.is_on ? ERR_OK : kprincipal_rules_read(rules, &s->mem, &l->subjects, why);
    e = e ? e : check_engine(s, l, why);
    return e ? e : check(s, l, why);
}

// ---- all listeners

// Assigns the listener a set with equal settings, or else a free set. False: no set is free.
static bool choose_set(struct ksettings *s, struct klistener *l)
{
    static const enum ktls_set free_first[] = {KTLS_CLIENTS, KTLS_OTHERS, KTLS_BROKERS};
    for (enum ktls_set i = 0; i < KTLS_SETS; i++) {
        if (s->tls_sets[i] && have_same_settings(&l->tls, s->tls_sets[i])) {
            l->tls_set = i;
            return true;
        }
    }
    for (size_t i = 0; i < KTLS_SETS; i++) {
        if (!s->tls_sets[free_first[i]]) {
            s->tls_sets[free_first[i]] = &l->tls;
            l->tls_set = free_first[i];
            return true;
        }
    }
    return false;
}

// Log lines describe the peers of the set KTLS_BROKERS as servers. If all listeners share that set,
// most peers are clients, so the listeners use it under the name KTLS_CLIENTS.
static void share_single_set(struct ksettings *s)
{
    if (s->tls_sets[KTLS_BROKERS] && !s->tls_sets[KTLS_CLIENTS]) {
        s->tls_sets[KTLS_CLIENTS] = s->tls_sets[KTLS_BROKERS];
        for (size_t i = 0; i < s->listeners_n; i++) {
            s->listeners[i].tls_set = KTLS_CLIENTS;
        }
    }
}

enum err ktls_read(struct ksettings *s, struct buf *warnings, struct buf *why)
{
    const struct klistener *inter = &s->listeners[s->inter];
    enum err e = ERR_OK;
    for (size_t i = 0; i < s->listeners_n && e == ERR_OK; i++) {
        if (s->listeners[i].tls.is_on) {
            e = read_listener(s, &s->listeners[i], warnings, why);
        }
    }
    s->tls_sets[KTLS_BROKERS] = inter->tls.is_on ? &inter->tls : NULL;
    for (size_t i = 0; i < s->listeners_n && e == ERR_OK; i++) {
        struct klistener *l = &s->listeners[i];
        if (l->tls.is_on && !choose_set(s, l)) {
            buf_fmt(why, "listeners: %s: there can be only %d different sets of TLS settings",
                    l->name, KTLS_SETS);
            e = ERR_LIMIT;
        }
    }
    if (!klisteners_are_outgoing(s)) {
        share_single_set(s);
    }
    return e;
}
