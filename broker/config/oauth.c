// SPDX-License-Identifier: Apache-2.0
//
// Kafka takes a key from listener.name.NAME.oauthbearer.KEY, else from listener.name.NAME.KEY, else
// from KEY. The messages show no URL that was refused, because it may contain a password.
#include "broker/config/oauth.h"

#include <stdio.h>

#include "base/base64.h"
#include "base/slice_text.h"
#include "broker/config/listeners.h"
#include "broker/config/strimzi.h"
#include "broker/config/tls.h"
#include "broker/config/unsigned_tokens.h"
#include "broker/limits.h"

#define PACKAGE            "org.apache.kafka.common.security.oauthbearer."
#define KEY                "sasl.oauthbearer."
#define UNSIGNED_VALIDATOR "internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler"
#define UNSIGNED_LOGIN     "internals.unsecured.OAuthBearerUnsecuredLoginCallbackHandler"

enum { REFRESH_MIN_MS = 1000, REFRESH_MAX_MS = 7 * 86400 * 1000 };

static const char handler_key[] = "oauthbearer.sasl.server.callback.handler.class";
static const char groups_key[] = KEY "groups.claim.name";

static bool names(const struct kgiven *g, const char *class) // g may be NULL
{
    return g && slice_eq_str(slice_trim(slice_str(g->value)), class);
}

// Until 3.3 the classes were in the package `secured`.
static bool is_class(const char *value, const char *name)
{
    struct slice rest = slice_trim(slice_str(value));
    if (!slice_has_prefix(rest, SLICE_LIT(PACKAGE))) {
        return false;
    }
    rest = slice_skip(rest, strlen(PACKAGE));
    size_t old = slice_has_prefix(rest, SLICE_LIT("secured.")) ? strlen("secured.") : 0;
    return slice_eq_str(slice_skip(rest, old), name);
}

bool koauth_is_named(const struct ksettings *s)
{
    for (size_t i = 0; i < s->given_n; i++) {
        const struct kgiven *g = s->given[i];
        bool lists = slice_ends_with(slice_str(g->key), "sasl.enabled.mechanisms") ||
                     slice_has_prefix(g->name.name, SLICE_LIT("sasl.mechanism."));
        if (lists && !g->later && strstr(g->value, "OAUTHBEARER")) {
            return true;
        }
    }
    return false;
}

// Strimzi's builder makes the same principals as Kafka's.
bool koauth_is_built_in(const struct kgiven *g)
{
    if (slice_ends_with(slice_str(g->key), "principal.builder.class")) {
        return names(g, KSTRIMZI_BUILDER);
    }
    return slice_ends_with(slice_str(g->key), handler_key) &&
           (is_class(g->value, "OAuthBearerValidatorCallbackHandler") ||
            is_class(g->value, UNSIGNED_VALIDATOR) || names(g, KSTRIMZI_VALIDATOR));
}

bool koauth_reads_groups(const struct ksettings *s)
{
    const struct kgiven *g = ksettings_given(s, slice_str(groups_key));
    bool reads = g && *g->value;
    for (size_t i = 0; i < s->listeners_n; i++) {
        reads |= s->listeners[i].sasl.oauth && s->listeners[i].sasl.oauth->groups;
    }
    return reads;
}

// ---- the login module

struct koauth_settings *koauth_settings_new(struct ksettings *s)
{
    struct koauth_settings *o = arena_zalloc(&s->mem, sizeof(*o));
    o->may_be_opaque = s->is_client;
    o->client_id = o->client_secret = o->scope = o->extensions = o->groups_delimiter = "";
    o->pause_ms = KLIMIT_ISSUER_PAUSE_MS;
    o->timeout_ms = KLIMIT_ISSUER_TIMEOUT_MS;
    for (enum ktls_store_key key = 0; key < KTLS_STORE_KEYS; key++) {
        *ktls_store_field(&o->tls, key) = "";
    }
    return o;
}

static const char *trimmed(struct ksettings *s, struct slice text)
{
    return arena_fmt(&s->mem, "%.*s", SLICE_ARG(slice_trim(text)));
}

const char *koauth_extensions(struct ksettings *s, const struct jaas_module *m, const char *prefix)
{
    struct buf all = {0};
    for (size_t i = 0; i < m->n; i++) {
        const struct jaas_option *x = &m->options[i];
        if (slice_has_prefix(x->key, slice_str(prefix))) {
            buf_fmt(&all, "%.*s=%.*s\1", SLICE_ARG(slice_skip(x->key, strlen(prefix))),
                    SLICE_ARG(x->value));
        }
    }
    const char *text = arena_fmt(&s->mem, "%.*s", SLICE_ARG(buf_slice(&all)));
    buf_fini(&all);
    return text;
}

static struct slice copy_of(struct ksettings *s, struct slice text)
{
    return slice_str(arena_fmt(&s->mem, "%.*s", SLICE_ARG(text)));
}

void koauth_read_module(struct ksettings *s, struct koauth_settings *o, const struct jaas_module *m)
{
    o->module = (struct jaas_module){
        .options = arena_alloc(&s->mem, (m->n + 1) * sizeof(*m->options)), .n = m->n};
    for (size_t i = 0; i < m->n; i++) {
        o->module.options[i] =
            (struct jaas_option){copy_of(s, m->options[i].key), copy_of(s, m->options[i].value)};
    }
    o->client_id = trimmed(s, jaas_option(m, "clientId"));
    o->client_secret = trimmed(s, jaas_option(m, "clientSecret"));
    o->scope = trimmed(s, jaas_option(m, "scope"));
    for (enum ktls_store_key key = 0; key < KTLS_STORE_KEYS; key++) {
        *ktls_store_field(&o->tls, key) = trimmed(s, jaas_option(m, ktls_store_key_name(key)));
    }
    if (s->is_client && jaas_option(m, KOAUTH_SAME_TRUST).n && s->listeners->tls.is_on) {
        o->tls.issuers = s->listeners->tls.issuers;
    }
    ktls_lay_out_pem(&o->tls, &s->mem);
    o->extensions = koauth_extensions(s, m, "extension_");
}

// ---- keys

struct reading {
    struct ksettings *s;
    const struct klistener *l;
    struct koauth_settings *o;
    struct ksettings values; // those of `s`, with the listener's own laid over them
    struct buf *warnings, *why;
};

// Marks the key as used. NULL: it is not set.
static struct kgiven *find(const struct reading *r, const char *key)
{
    char with_mechanism[128];
    snprintf(with_mechanism, sizeof(with_mechanism), "oauthbearer.%s", key);
    struct kgiven *g = ksettings_own_of_listener(r->s, r->l->name, with_mechanism);
    g = g ? g : ksettings_own_of_listener(r->s, r->l->name, key);
    g = g ? g : ksettings_given(r->s, slice_str(key));
    if (g) {
        g->is_used = true;
    }
    return g;
}

static enum err read_values(struct reading *r)
{
    for (const struct ksetting *k = ksettings_rows; k < ksettings_rows + ksettings_n; k++) {
        const struct kgiven *g = k->flags & KSETTING_OAUTH ? find(r, k->key) : NULL;
        if (g && !ksetting_read(k, slice_str(g->value), &r->values, &r->s->mem)) {
            return ksettings_refuse_value(g, k, r->why);
        }
    }
    return ERR_OK;
}

// Refuses a value that is none of the classes in the list, which ends with NULL.
static enum err check_class(const struct reading *r, const char *key, const char *const *known)
{
    const struct kgiven *g = find(r, key);
    while (g && *known && !is_class(g->value, *known)) {
        known++;
    }
    if (!g || !*g->value || *known) {
        return ERR_OK;
    }
    ksettings_blame(g, r->why);
    buf_fmt(r->why, "this Java class cannot be loaded; tokens are checked with " KEY
                    "jwks.endpoint.url, and come from " KEY "token.endpoint.url");
    return ERR_UNSUPPORTED;
}

// ---- URLs

static bool has_scheme(const char *url, const char *scheme)
{
    return strncasecmp(url, scheme, strlen(scheme)) == 0;
}

static bool is_local(struct slice authority)
{
    struct slice host = ksetting_next_word(&authority, ':');
    return slice_eq_str(host, "localhost") || slice_eq_str(host, "127.0.0.1");
}

// file:/p, file:///p and file://localhost/p name the same file. NULL: the URL has another host.
static const char *path_of(const char *url)
{
    const char *rest = url + strlen("file:");
    if (strncmp(rest, "//", 2) != 0) {
        return rest;
    }
    rest += has_scheme(rest, "//localhost/") ? strlen("//localhost") : 2;
    return *rest == '/' ? rest : NULL;
}

static enum err read_place(const struct reading *r, const char *key, const char *url,
                           struct koauth_place *to)
{
    to->key = key;
    url = to->url = trimmed(r->s, slice_str(url));
    if (has_scheme(url, "file:") && (to->path = path_of(url))) {
        return ERR_OK;
    }
    bool is_plain = has_scheme(url, "http://");
    const char *host = is_plain || has_scheme(url, "https://") ? strchr(url, '/') + 2 : "";
    struct slice authority = slice_of(host, strcspn(host, "/?#"));
    if (!authority.n || memchr(authority.p, '@', authority.n) || strpbrk(url, " \t\r\n")) {
        buf_fmt(r->why,
                "%s of %s must be https://HOST/PATH, http://HOST/PATH or file:///PATH, without "
                "blanks and without a user",
                key, r->l->name);
        return ERR_INVALID;
    }
    if (is_plain && !is_local(authority)) {
        buf_fmt(r->warnings,
                "%s of %s has no TLS, so whoever is in its network path can log in; use https\n",
                key, r->l->name);
    }
    return ERR_OK;
}

// ---- the tokens of clients

static enum err check_expected(const struct reading *r, const char *what, const char *value,
                               bool may_be_any)
{
    if (!*value && !may_be_any) {
        buf_fmt(r->why,
                "listeners: %s has OAUTHBEARER, so it needs " KEY "expected.%s; " KEY
                "allow.unverified.%s=true accepts tokens with any %s instead",
                r->l->name, what, what, what);
        return ERR_INVALID;
    }
    if (!*value) {
        buf_fmt(r->warnings, "%s accepts tokens with any %s; set " KEY "expected.%s\n", r->l->name,
                what, what);
    }
    return ERR_OK;
}

static enum err read_server(struct reading *r)
{
    static const char *const validators[] = {"DefaultJwtValidator", "BrokerJwtValidator", NULL};
    const struct ksettings *v = &r->values;
    struct koauth_settings *o = r->o;
    if (!*v->oauth_keys_url) {
        buf_fmt(r->why,
                "listeners: %s has OAUTHBEARER, so it needs the keys of the tokens' issuer in " KEY
                "jwks.endpoint.url",
                r->l->name);
        return ERR_INVALID;
    }
    o->issuer = trimmed(r->s, slice_str(v->oauth_issuer));
    o->audiences = trimmed(r->s, slice_str(v->oauth_audiences));
    o->skew_ms = v->oauth_skew_s * 1000;
    o->refresh_ms = v->oauth_refresh_ms < REFRESH_MIN_MS   ? REFRESH_MIN_MS
                    : v->oauth_refresh_ms > REFRESH_MAX_MS ? REFRESH_MAX_MS
                                                           : v->oauth_refresh_ms;
    enum err e = check_class(r, KEY "jwt.validator.class", validators);
    e = e ? e : check_expected(r, "audience", o->audiences, v->oauth_any_audience);
    e = e ? e : check_expected(r, "issuer", o->issuer, v->oauth_any_issuer);
    return e ? e : read_place(r, KEY "jwks.endpoint.url", v->oauth_keys_url, &o->keys);
}

// ---- the node's own token

// Kafka sends the scope as it is written, so some people have encoded theirs. + and % stay.
static const char *form_of(struct ksettings *s, const char *scope)
{
    struct buf b = {0};
    buf_fmt(&b, "grant_type=client_credentials%s", *scope ? "&scope=" : "");
    for (const uint8_t *c = (const uint8_t *)scope; *c; c++) {
        buf_fmt(&b, *c <= ' ' || *c > '~' || *c == '&' ? "%%%02X" : "%c", *c);
    }
    const char *form = trimmed(s, buf_slice(&b));
    buf_fini(&b);
    return form;
}

static enum err read_credentials(const struct reading *r)
{
    const struct ksettings *v = &r->values;
    struct koauth_settings *o = r->o;
    const char *id = *v->oauth_client_id ? v->oauth_client_id : o->client_id;
    const char *secret = *v->oauth_client_secret ? v->oauth_client_secret : o->client_secret;
    if (find(r, KEY "assertion.file") || find(r, KEY "assertion.claim.iss")) {
        buf_fmt(r->why, KEY "assertion.* is not supported; give this node a client secret, or a "
                            "file with its token in " KEY "token.endpoint.url");
        return ERR_UNSUPPORTED;
    }
    if (!*id || !*secret) {
        buf_fmt(r->why,
                KEY "token.endpoint.url of %s needs clientId and clientSecret in the login "
                    "module, or " KEY "client.credentials.client.id and .secret",
                r->l->name);
        return ERR_INVALID;
    }
    struct slice pair = slice_str(arena_fmt(&r->s->mem, "%s:%s", id, secret));
    o->token.authorization = arena_fmt(&r->s->mem, "Basic %s", base64_text(pair, &r->s->mem));
    o->token.form = form_of(r->s, *v->oauth_scope ? v->oauth_scope : o->scope);
    return ERR_OK;
}

static enum err read_client(const struct reading *r)
{
    static const char *const handlers[] = {"OAuthBearerLoginCallbackHandler", NULL};
    static const char *const retrievers[] = {"DefaultJwtRetriever", "ClientCredentialsJwtRetriever",
                                             "FileJwtRetriever", NULL};
    enum err e = check_class(r, "sasl.login.callback.handler.class", handlers);
    e = e ? e : check_class(r, KEY "jwt.retriever.class", retrievers);
    if (e == ERR_OK && !*r->values.oauth_token_url) {
        buf_fmt(
            r->why,
            "listeners: nodes log in with OAUTHBEARER on %s, so this one needs a token from " KEY
            "token.endpoint.url",
            r->l->name);
        return ERR_INVALID;
    }
    e = e ? e : read_place(r, KEY "token.endpoint.url", r->values.oauth_token_url, &r->o->token);
    return e || r->o->token.path ? e : read_credentials(r);
}

// ---- the handlers

static enum err check_unsigned(const struct reading *r, const char *instead)
{
    if (!r->values.oauth_unsigned) {
        buf_fmt(r->why,
                "listeners: %s has OAUTHBEARER, so it needs %s. For tests, " KEY
                "allow.unsigned=true allows Kafka's unsigned tokens, with which anybody can be any "
                "user",
                r->l->name, instead);
    }
    return r->values.oauth_unsigned ? ERR_OK : ERR_INVALID;
}

// Without a handler, Kafka accepts unsigned tokens. Here the keys of an issuer come first.
static enum err read_kafka_server(struct reading *r, const struct kgiven *handler)
{
    bool has_handler = handler && *handler->value;
    if (has_handler ? !is_class(handler->value, UNSIGNED_VALIDATOR)
                    : *r->values.oauth_keys_url != 0) {
        return read_server(r);
    }
    enum err e = check_unsigned(r, has_handler ? "another sasl.server.callback.handler.class"
                                               : "the keys of the tokens' issuer in " KEY
                                                 "jwks.endpoint.url");
    if (e == ERR_OK) {
        buf_fmt(r->warnings,
                "%s accepts unsigned tokens, so anybody can log in as any user; " KEY
                "allow.unsigned is only for tests\n",
                r->l->name);
    }
    return e ? e : kunsigned_read_server(r->s, r->l, r->o, r->why);
}

static enum err read_kafka_client(const struct reading *r, const struct kgiven *handler)
{
    bool has_handler = handler && *handler->value;
    if (r->s->is_client || (has_handler ? !is_class(handler->value, UNSIGNED_LOGIN)
                                        : *r->values.oauth_token_url != 0)) {
        return read_client(r);
    }
    enum err e = check_unsigned(
        r, has_handler ? "another sasl.login.callback.handler.class"
                       : "a token from " KEY
                         "token.endpoint.url, with which this node logs in at others");
    if (e == ERR_OK && !klisteners_are_outgoing(r->s) && r->o->rules != KOAUTH_UNSIGNED) {
        buf_fmt(r->why,
                "listeners: %s accepts only signed tokens, so this node needs one from " KEY
                "token.endpoint.url",
                r->l->name);
        return ERR_INVALID;
    }
    return e ? e : kunsigned_read_client(r->s, r->l, r->o, r->why);
}

static enum err read_strimzi(const struct reading *r, unsigned parts)
{
    struct koauth_settings *o = r->o;
    enum err e = kstrimzi_read(r->s, r->l, parts, o, r->warnings, r->why);
    e = e || !(parts & KSTRIMZI_SERVER) ? e : read_place(r, o->keys.key, o->keys.url, &o->keys);
    return e || !(parts & KSTRIMZI_CLIENT) ? e
                                           : read_place(r, o->token.key, o->token.url, &o->token);
}

// A name that begins with $ is a path, because other names may have dots, such as those of Auth0.
static enum err read_groups(const struct reading *r)
{
    struct slice text = slice_trim(slice_str(r->values.oauth_groups_claim));
    size_t at;
    if (text.n && text.p[0] != '$') {
        r->o->groups = kclaim_path_of(text, &r->s->mem);
    } else if (text.n && !(r->o->groups = kclaim_path_read(text, &r->s->mem, &at))) {
        ksettings_blame(find(r, groups_key), r->why);
        buf_fmt(r->why, "the path is malformed or not supported, at character %zu", at + 1);
        return ERR_INVALID;
    }
    return ERR_OK;
}

enum err koauth_read(struct ksettings *s, const struct klistener *l, struct koauth_settings *o,
                     struct buf *warnings, struct buf *why)
{
    struct reading r = {s, l, o, *s, warnings, why};
    const struct kgiven *validator = ksettings_own_of_listener(s, l->name, handler_key);
    struct kgiven *login = find(&r, "sasl.login.callback.handler.class");
    if (login) { // Kafka wants one on each listener, even if the broker never logs in there.
        login->is_used = is_class(login->value, "OAuthBearerLoginCallbackHandler") ||
                         (!s->is_client &&
                          (is_class(login->value, UNSIGNED_LOGIN) || names(login, KSTRIMZI_LOGIN)));
    }
    bool serves = !klisteners_are_outgoing(s), logs_in = l->sasl.own_mechanism == KSASL_OAUTHBEARER;
    unsigned parts =
        serves && names(validator, KSTRIMZI_VALIDATOR) ? KSTRIMZI_SERVER | KSTRIMZI_USER : 0;
    if (logs_in && !s->is_client && names(login, KSTRIMZI_LOGIN)) {
        parts |= serves ? KSTRIMZI_CLIENT : KSTRIMZI_CLIENT | KSTRIMZI_USER;
    }
    enum err e = read_values(&r);
    o->subject_claim = *r.values.oauth_subject_claim ? r.values.oauth_subject_claim : "sub";
    e = e || !serves ? e : read_groups(&r);
    e = e || !parts ? e : read_strimzi(&r, parts);
    e = e || !serves || parts & KSTRIMZI_SERVER ? e : read_kafka_server(&r, validator);
    return e || !logs_in || parts & KSTRIMZI_CLIENT ? e : read_kafka_client(&r, login);
}
