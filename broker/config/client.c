// SPDX-License-Identifier: Apache-2.0
#include "broker/config/client.h"

#include <stdlib.h>

#include "broker/config/iam.h"
#include "broker/config/jaas.h"
#include "broker/config/oauth.h"
#include "broker/config/registry.h"
#include "broker/config/tls.h"

enum { DEFAULT_PORT = 9092 };

// The keys of librdkafka that Java has under another name. kcat allows "topic." before some.
static const char *const synonyms[][2] = {
    {"topic.partitioner", "partitioner"},
    {"topic.compression.codec", "compression.codec"},
    {"topic.compression.type", "compression.type"},
    {"topic.message.timeout.ms", "message.timeout.ms"},
    {"topic.delivery.timeout.ms", "delivery.timeout.ms"},
    {"topic.request.required.acks", "request.required.acks"},
    {"topic.acks", "acks"},
    {"topic.auto.offset.reset", "auto.offset.reset"},
    {"topic.auto.commit.enable", "auto.commit.enable"},
    {"topic.enable.auto.commit", "enable.auto.commit"},
    {"topic.auto.commit.interval.ms", "auto.commit.interval.ms"},
    {"metadata.broker.list", "bootstrap.servers"},
    {"sasl.mechanisms", "sasl.mechanism"},
    {"ssl.ca.location", "ssl.truststore.location"},
    {"ssl.ca.pem", "ssl.truststore.certificates"},
    {"ssl.key.pem", "ssl.keystore.key"},
    {"ssl.certificate.pem", "ssl.keystore.certificate.chain"},
    {"sasl.oauthbearer.client.id", "sasl.oauthbearer.client.credentials.client.id"},
    {"sasl.oauthbearer.client.secret", "sasl.oauthbearer.client.credentials.client.secret"},
    {"compression.codec", "compression.type"},
    {"message.timeout.ms", "delivery.timeout.ms"},
    {"request.required.acks", "acks"},
    {"auto.commit.enable", "enable.auto.commit"},
};

// Marks the key as used. NULL: it is not set, or empty.
static struct kgiven *take(struct ksettings *s, const char *key)
{
    struct kgiven *g = ksettings_given(s, slice_str(key));
    if (g) {
        g->is_used = true;
    }
    return g && slice_trim(slice_str(g->value)).n ? g : NULL;
}

static struct slice text_of(const struct kgiven *g)
{
    return g ? slice_trim(slice_str(g->value)) : SLICE_NULL;
}

static bool is(const struct kgiven *g, const char *word)
{
    return g && ksetting_same_word(text_of(g), slice_str(word));
}

static enum err refuse(const struct kgiven *g, const char *reason, struct buf *why)
{
    ksettings_blame(g, why);
    buf_fmt(why, "%s", reason);
    return ERR_INVALID;
}

static bool has_prefix(const struct kgiven *g, const char *prefix)
{
    return slice_has_prefix(g->name.name, slice_str(prefix));
}

static void rename_keys(struct ksettings *s, struct buf *warnings)
{
    for (size_t i = 0; i < sizeof(synonyms) / sizeof(*synonyms); i++) {
        const struct kgiven *g = take(s, synonyms[i][0]);
        const struct kgiven *java = ksettings_given(s, slice_str(synonyms[i][1]));
        bool overrides = g && (!java || (java->is_in_file && !g->is_in_file));
        if (overrides && !is(g, "probe")) { // ssl.ca.location=probe means the system's issuers
            ksettings_set(s, slice_str(synonyms[i][1]), slice_str(g->value));
            struct kgiven *copy = ksettings_given(s, slice_str(synonyms[i][1]));
            copy->where = g->where;
            copy->written = g->written;
            copy->is_in_file = g->is_in_file;
        } else if (g && java && g->is_in_file == java->is_in_file && !is(g, java->value)) {
            buf_fmt(warnings, "%s: %s has no effect, because %s is set\n", g->where, g->key,
                    java->key);
        }
    }
    struct kgiven *hosts = ksettings_given(s, SLICE_LIT("ssl.endpoint.identification.algorithm"));
    if (is(hosts, "none")) {
        hosts->value = "";
    }
}

// The keys ssl.* and sasl.* have the names and meanings that they have for a broker.
static enum err apply(struct ksettings *s, struct buf *why)
{
    for (size_t i = 0; i < s->given_n; i++) {
        struct kgiven *g = s->given[i];
        bool is_ours = !g->later && (has_prefix(g, "ssl.") || has_prefix(g, "sasl."));
        const struct ksetting *k = is_ours ? ksetting_find(g->name.name) : NULL;
        g->is_used |= k && k->at != SIZE_MAX;
        if (k && k->at != SIZE_MAX && !ksetting_read(k, slice_str(g->value), s, &s->mem)) {
            return ksettings_refuse_value(g, k, why);
        }
    }
    return ERR_OK;
}

// ---- addresses

static bool read_address(struct slice word, struct arena *mem, struct env_target *to)
{
    struct slice scheme;
    if (word.n && (!memchr(word.p, ':', word.n) || word.p[word.n - 1] == ']')) {
        word = slice_str(arena_fmt(mem, "%.*s:%d", SLICE_ARG(word), DEFAULT_PORT));
    }
    return ksetting_read_address(word, &scheme, &to->host, &to->port) && to->host.n && to->port;
}

static struct slice usual_name(struct slice host)
{
    return slice_eq_str(host, "127.0.0.1") || slice_eq_str(host, "::1") ? SLICE_LIT("localhost")
                                                                        : host;
}

static bool is_same(const struct env_target *a, const struct env_target *b)
{
    return a->port == b->port && ksetting_same_word(usual_name(a->host), usual_name(b->host));
}

bool kclient_settings_next_address(const char **list, struct arena *mem, struct env_target *to)
{
    while (**list) {
        struct slice word = slice_of(*list, strcspn(*list, ",="));
        *list += word.n + ((*list)[word.n] != '\0');
        if (read_address(slice_trim(word), mem, to)) {
            return true;
        }
    }
    return false;
}

bool kclient_settings_overlap(const char *a, const char *b)
{
    struct arena mem = {0};
    bool is_found = false;
    for (struct env_target x, y; !is_found && kclient_settings_next_address(&a, &mem, &x);
         arena_reset(&mem)) {
        for (const char *rest = b; !is_found && kclient_settings_next_address(&rest, &mem, &y);) {
            is_found = is_same(&x, &y);
        }
    }
    arena_fini(&mem);
    return is_found;
}

static enum err read_bootstrap(struct ksettings *s, struct kclient_settings *out, struct buf *why)
{
    const struct kgiven *g = take(s, "bootstrap.servers");
    struct slice rest = g ? text_of(g) : SLICE_LIT("localhost");
    out->bootstrap = arena_zalloc(&s->mem, (rest.n / 2 + 1) * sizeof(*out->bootstrap));
    while (rest.n) {
        struct slice word = ksetting_next_word(&rest, ',');
        if (word.n && !read_address(word, &s->mem, &out->bootstrap[out->bootstrap_n++])) {
            out->bootstrap_n = 0;
            break;
        }
    }
    return out->bootstrap_n ? ERR_OK : refuse(g, "must be HOST:PORT, or several with commas", why);
}

static bool read_route(struct slice text, struct arena *mem, struct env_target *to)
{
    struct env_target *via = arena_zalloc(mem, sizeof(*via));
    struct slice advertised = ksetting_next_word(&text, '=');
    text = slice_trim(text);
    to->via = via;
    return advertised.n && memchr(advertised.p, ':', advertised.n) && text.n &&
           memchr(text.p, ':', text.n) && read_address(advertised, mem, to) &&
           read_address(text, mem, via);
}

static enum err read_routes(struct ksettings *s, struct kclient_settings *out, struct buf *why)
{
    const struct kgiven *g = take(s, "reeve.via");
    struct slice rest = text_of(g);
    out->routes = arena_zalloc(&s->mem, (rest.n / 2 + 1) * sizeof(*out->routes));
    while (rest.n) {
        struct env_target *to = &out->routes[out->routes_n++];
        if (!read_route(ksetting_next_word(&rest, ','), &s->mem, to)) {
            return refuse(
                g, "must be like kafka1:9092=localhost:19092, the advertised address first", why);
        }
        for (const struct env_target *other = out->routes; other < to; other++) {
            if (is_same(other, to) || is_same(other->via, to->via)) {
                return refuse(g, "each broker needs one forwarded port of its own", why);
            }
        }
    }
    return ERR_OK;
}

// If a server is either end of a route, the client begins with the routes. So the certificate is
// checked for the advertised name, and no other server is tried directly.
static void begin_with_routes(struct kclient_settings *out)
{
    for (const struct env_target *r = out->routes; r < out->routes + out->routes_n; r++) {
        for (size_t i = 0; i < out->bootstrap_n; i++) {
            if (is_same(&out->bootstrap[i], r) || is_same(&out->bootstrap[i], r->via)) {
                out->bootstrap = out->routes;
                out->bootstrap_n = out->routes_n;
                return;
            }
        }
    }
}

static enum err read_protocol(struct ksettings *s, struct buf *why)
{
    static const char *const names[] = {"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"};
    const struct kgiven *g = take(s, "security.protocol");
    for (size_t i = 0; i < sizeof(names) / sizeof(*names); i++) {
        if (!g || is(g, names[i])) {
            s->listeners[0] = (struct klistener){.name = "the client",
                                                 .protocol = names[i],
                                                 .tls.is_on = i & 1,
                                                 .sasl.is_on = i & 2};
            s->listeners_n = 1;
            return ERR_OK;
        }
    }
    return refuse(g, "must be PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL", why);
}

// ---- logins

static enum err read_mechanism(struct ksettings *s, struct ksasl *to, struct buf *why)
{
    const struct kgiven *g = take(s, "sasl.mechanism");
    to->own_mechanism = g ? 0 : KSASL_GSSAPI;
    while (g && to->own_mechanism < KSASL_MECHANISMS && !is(g, ksasl_name(to->own_mechanism))) {
        to->own_mechanism++;
    }
    to->own_mechanism = is(g, ksasl_name(KSASL_MSK_IAM)) ? KSASL_MSK_IAM : to->own_mechanism;
    if (to->own_mechanism == KSASL_MECHANISMS) {
        return refuse(
            g, "must be PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, GSSAPI, OAUTHBEARER or AWS_MSK_IAM",
            why);
    }
    if (to->own_mechanism == KSASL_MSK_IAM ||
        (to->own_mechanism == KSASL_OAUTHBEARER && kiam_makes_tokens(s))) {
        to->iam = kiam_settings_new(s);
    }
    to->mechanisms = 1U << to->own_mechanism;
    to->oauth = to->own_mechanism == KSASL_OAUTHBEARER ? koauth_settings_new(s) : NULL;
    return ERR_OK;
}

static const char *copy_or(struct ksettings *s, const char *key, const char *otherwise)
{
    const struct kgiven *g = take(s, key);
    return g ? arena_fmt(&s->mem, "%.*s", SLICE_ARG(text_of(g))) : otherwise;
}

// Without a keytab, the tickets come from kinit.
static void read_kerberos(struct ksettings *s, struct ksasl_kerberos *k)
{
    k->principal = copy_or(s, "sasl.kerberos.principal", k->principal ? k->principal : "");
    k->keytab = copy_or(s, "sasl.kerberos.keytab", k->keytab ? k->keytab : "");
    k->service = copy_or(s, "sasl.kerberos.service.name", k->service ? k->service : "kafka");
    k->rules = "DEFAULT";
}

static enum err read_login(struct ksettings *s, struct buf *warnings, struct buf *why)
{
    struct klistener *l = &s->listeners[0];
    struct ksasl *to = &l->sasl;
    enum err e = read_mechanism(s, to, why);
    e = e ? e : kjaas_read_client(s, why);
    if (e) {
        return e;
    }
    if (to->iam) {
        const struct kgiven *url = take(s, "sasl.oauthbearer.token.endpoint.url");
        return url ? refuse(url, "would have no effect, because Amazon's handler makes the token",
                            why)
                   : kiam_read(s, to->iam, why);
    }
    const struct kgiven *name = take(s, "sasl.username"), *password = take(s, "sasl.password");
    to->own.name = name ? text_of(name) : to->own.name;
    if (password) { // Java and kcat drop the blanks at the end of a line
        to->own.password = password->is_in_file ? text_of(password) : slice_str(password->value);
    }
    if (to->own_mechanism == KSASL_GSSAPI && !name) {
        read_kerberos(s, &to->kerberos);
    } else if (to->own_mechanism == KSASL_GSSAPI) {
        return refuse(name, "needs sasl.mechanism=PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512", why);
    } else if (to->oauth && !take(s, "sasl.oauthbearer.token.endpoint.url")) {
        buf_fmt(why, "sasl.mechanism=OAUTHBEARER needs sasl.oauthbearer.token.endpoint.url: the "
                     "issuer's URL, or file:///PATH of a file with the token");
        return ERR_INVALID;
    } else if (to->oauth) {
        return koauth_read(s, l, to->oauth, warnings, why);
    } else if (!to->own.name.n || !to->own.password.n) {
        buf_fmt(why,
                "sasl.mechanism=%s needs a user and a password: set sasl.username and "
                "sasl.password, or sasl.jaas.config",
                ksasl_name(to->own_mechanism));
        return ERR_INVALID;
    }
    return ERR_OK;
}

// ---- all of it

static void warn(struct ksettings *s, struct buf *warnings)
{
    const struct klistener *l = &s->listeners[0];
    bool said_tls = l->tls.is_on, said_sasl = l->sasl.is_on;
    for (size_t i = 0; i < s->given_n; i++) {
        struct kgiven *g = s->given[i];
        bool *said = has_prefix(g, "ssl.") ? &said_tls : has_prefix(g, "sasl.") ? &said_sasl : NULL;
        if (g->later || !*g->value) {
            continue;
        }
        if (said && !*said) {
            *said = true;
            buf_fmt(warnings, "%s: %s has no effect, because security.protocol is %s\n", g->where,
                    g->key, l->protocol);
        }
        g->is_used |= said && !(said == &said_tls ? l->tls.is_on : l->sasl.is_on);
    }
}

static enum err read_timeout(struct ksettings *s, int32_t *ms, struct buf *why)
{
    const char *text = copy_or(s, "default.api.timeout.ms", NULL);
    char *end;
    long long n = text ? strtoll(text, &end, 10) : 0;
    if (text && (*end || n <= 0 || n > INT32_MAX)) {
        return refuse(take(s, "default.api.timeout.ms"), "must be a number of milliseconds", why);
    }
    *ms = (int32_t)n;
    return ERR_OK;
}

enum err kclient_settings_finish(struct ksettings *s, struct kclient_settings *out,
                                 struct buf *warnings, struct buf *why)
{
    *out = (struct kclient_settings){.client_id = copy_or(s, "client.id", NULL)};
    s->is_client = true;
    rename_keys(s, warnings);
    enum err e = apply(s, why);
    if (!e && out->client_id && strlen(out->client_id) > INT16_MAX) {
        e = refuse(take(s, "client.id"), "is too long for the protocol", why);
    }
    e = e ? e : read_routes(s, out, why);
    e = e ? e : read_bootstrap(s, out, why);
    e = e ? e : read_timeout(s, &out->timeout_ms, why);
    e = e ? e : read_protocol(s, why);
    e = e ? e : ktls_read(s, warnings, why);
    e = e || !s->listeners[0].sasl.is_on ? e : read_login(s, warnings, why);
    e = e ? e : kregistry_settings_read(s, why);
    const struct kgiven *verifies = take(s, "enable.ssl.certificate.verification");
    if (e == ERR_OK && s->listeners[0].tls.is_on && is(verifies, "false")) {
        e = refuse(verifies,
                   "certificates are always verified; name the broker's issuer in "
                   "ssl.ca.location",
                   why);
    }
    if (e == ERR_OK) {
        begin_with_routes(out);
        warn(s, warnings);
    }
    return e;
}
