// SPDX-License-Identifier: Apache-2.0
//
// Strimzi: Config, JaasServerOauthValidatorCallbackHandler, JaasClientOauthLoginCallbackHandler.
// The messages show no value, because some are secrets.
#include "broker/config/strimzi.h"

#include "base/base64.h"
#include "base/slice_text.h"
#include "broker/config/java_option.h"
#include "broker/config/tls.h"

#define PREFIX    "oauth."
#define EXTENSION PREFIX "sasl.extension."

enum kind { TEXT, NUMBER, BOOL, IDLE, REFUSED };

struct option {
    const char *name, *text; // text NULL: it is not set, and has no default
    const char *source;      // NULL: it is not set
    int64_t number;          // also of a BOOL
};

struct options {
#define OPTION(field, name, kind, def) struct option field;
#define IDLE(name)
#define REFUSED(name, what)
#include "broker/config/strimzi.def"
};

static const struct row {
    const char *name;
    enum kind kind;
    const char *text; // the default, or what a refused option asks for
    size_t at;
} rows[] = {
#define OPTION(field, name, kind, def) {PREFIX name, kind, def, offsetof(struct options, field)},
#define IDLE(name)                     {PREFIX name, IDLE, NULL, 0},
#define REFUSED(name, what)            {PREFIX name, REFUSED, what, 0},
#include "broker/config/strimzi.def"
};

enum { ROWS = sizeof(rows) / sizeof(*rows) };

struct reading {
    struct ksettings *s;
    const struct klistener *l;
    struct koauth_settings *o;
    struct options v;
    struct buf *warnings, *why; // `why` has only the first reason
    bool failed;
};

static void refuse_if(struct reading *r, bool is_wrong, const struct option *x, const char *reason)
{
    if (is_wrong && !r->failed) {
        buf_fmt(r->why, "listeners: %s: %s%s%s %s", r->l->name, x->name, x->source ? " in " : "",
                x->source ? x->source : "", reason);
        r->failed = true;
    }
}

// ---- where options come from

static const char *variable(const struct reading *r, const char *name)
{
    return r->s->variable ? r->s->variable(name) : NULL;
}

static struct option find(const struct reading *r, const char *name)
{
    struct arena *mem = &r->s->mem;
    char *upper = arena_fmt(mem, "%s", name);
    for (char *c = upper; *c; c++) {
        *c = (char)(*c == '.' ? '_' : *c >= 'a' && *c <= 'z' ? *c - 32 : *c);
    }
    const char *set = variable(r, upper) ? upper : variable(r, name) ? name : NULL;
    struct slice text = kjava_option(variable(r, "KAFKA_OPTS"), name);
    const char *source = "KAFKA_OPTS";
    if (!text.p && set) {
        text = slice_str(variable(r, set));
        source = arena_fmt(mem, "the variable %s", set);
    } else if (!text.p) {
        text = jaas_option(&r->o->module, name);
        source = "the login module";
    }
    return text.p ? (struct option){name, arena_fmt(mem, "%.*s", SLICE_ARG(text)), source, 0}
                  : (struct option){.name = name};
}

// Java and the scripts of Kafka and Strimzi take properties from these variables, too.
static void refuse_other_variables(struct reading *r, const char *name)
{
    static const char *const others[] = {"JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS",
                                         "_JAVA_OPTIONS",     "EXTRA_ARGS",
                                         "KAFKA_HEAP_OPTS",   "KAFKA_JVM_PERFORMANCE_OPTS",
                                         "KAFKA_JMX_OPTS",    "KAFKA_LOG4J_OPTS",
                                         "KAFKA_GC_LOG_OPTS", "STRIMZI_JAVA_SYSTEM_PROPERTIES"};
    const char *own = variable(r, "KAFKA_OPTS");
    for (size_t i = 0; i < sizeof(others) / sizeof(*others); i++) {
        struct slice value = kjava_option(variable(r, others[i]), name);
        struct slice counts = kjava_option(own, name);
        refuse_if(r, value.p && (!counts.p || !slice_eq(value, counts)),
                  &(struct option){.name = name, .source = others[i]},
                  "is not read; move it to KAFKA_OPTS or the login module");
    }
}

static void refuse_unknown(struct reading *r)
{
    for (size_t i = 0; i < r->o->module.n; i++) {
        struct slice key = r->o->module.options[i].key;
        bool is_known = !slice_has_prefix(key, SLICE_LIT(PREFIX)) ||
                        slice_has_prefix(key, SLICE_LIT(EXTENSION));
        for (const struct row *k = rows; k < rows + ROWS; k++) {
            is_known |= slice_eq_str(key, k->name);
        }
        refuse_if(r, !is_known,
                  &(struct option){.name = (const char *)key.p, .source = "the login module"},
                  "is no option of Strimzi that this version knows");
    }
}

static bool is_one_of(const char *text, const char *words)
{
    for (struct slice rest = slice_str(words); rest.n;) {
        if (ksetting_same_word(slice_cut(&rest, ' '), slice_str(text))) {
            return true;
        }
    }
    return false;
}

static void read_option(struct reading *r, const struct row *k)
{
    struct option x = find(r, k->name);
    if (k->kind == REFUSED) {
        refuse_if(r, x.source, &x,
                  arena_fmt(&r->s->mem, "is not supported: it asks for %s", k->text));
        return;
    }
    x.text = x.text ? x.text : k->text;
    if (k->kind == NUMBER) {
        refuse_if(r, !slice_number(slice_str(x.text), INT32_MAX, &x.number), &x,
                  "must be a whole number of seconds");
    } else if (k->kind == BOOL) {
        x.number = is_one_of(x.text, "true yes y 1");
        refuse_if(r, !x.number && !is_one_of(x.text, "false no n 0"), &x, "must be true or false");
    }
    *(struct option *)(void *)((uint8_t *)&r->v + k->at) = x;
}

// ---- the user

static void refuse_query(struct reading *r, const void *query, const struct option *x, size_t at)
{
    refuse_if(
        r, !query, x,
        arena_fmt(
            &r->s->mem,
            "is malformed, or uses a part of JsonPath that is not supported, at character %zu",
            at + 1));
}

// NULL: the option is not set.
static const struct kclaim_path *path_of_user(struct reading *r, const struct option *x)
{
    struct slice text = slice_trim(slice_str(x->text));
    if (!text.n || (text.p[0] != '[' && !r->v.forces_paths.number)) {
        return text.n ? kclaim_path_of(text, &r->s->mem) : NULL;
    }
    size_t at;
    const struct kclaim_path *p = kclaim_path_read(text, &r->s->mem, &at);
    refuse_query(r, p, x, at);
    refuse_if(r, kclaim_path_has_each(p), x, "must name one claim");
    return p;
}

static void read_user(struct reading *r)
{
    const struct options *v = &r->v;
    struct koauth_user *to = r->o->users;
    to[0] = (struct koauth_user){path_of_user(r, &v->user), v->prefix.text};
    to[1] = (struct koauth_user){path_of_user(r, &v->fallback), v->fallback_prefix.text};
    refuse_if(r, to[0].prefix && !to[0].claim, &v->prefix, "needs oauth.username.claim");
    refuse_if(r, to[1].claim && !to[0].claim, &v->fallback, "needs oauth.username.claim");
    refuse_if(r, to[1].prefix && !to[1].claim, &v->fallback_prefix,
              "needs oauth.fallback.username.claim");
    to[0].claim = to[0].claim ? to[0].claim : kclaim_path_of(SLICE_LIT("sub"), &r->s->mem);
    r->o->rules = KOAUTH_STRIMZI;
}

// ---- requests to the issuer

static const char *encoded(struct reading *r, const char *text)
{
    struct buf b = {0};
    for (const uint8_t *c = (const uint8_t *)text; *c; c++) {
        bool is_plain = ((*c | 0x20) >= 'a' && (*c | 0x20) <= 'z') || strchr("0123456789.-*_", *c);
        buf_fmt(&b, is_plain ? "%c" : *c == ' ' ? "+" : "%%%02X", *c);
    }
    const char *result = arena_fmt(&r->s->mem, "%.*s", SLICE_ARG(buf_slice(&b)));
    buf_fini(&b);
    return result;
}

static const char *basic(struct reading *r, const char *id, const char *secret)
{
    struct slice pair = slice_str(arena_fmt(&r->s->mem, "%s:%s", id, secret));
    return arena_fmt(&r->s->mem, "Basic %s", base64_text(pair, &r->s->mem));
}

static int64_t timeout_s(const struct option *x)
{
    enum { DEFAULT_S = 60, MOST_S = 3600 };
    return !x->number ? DEFAULT_S : x->number < MOST_S ? x->number : MOST_S;
}

static void read_requests(struct reading *r)
{
    const struct options *v = &r->v;
    struct ktls *tls = &r->o->tls;
    refuse_if(r, !*v->host_check.text, &v->host_check,
              "is empty, which is not supported: the issuer's certificate must have its host name");
    refuse_if(r, !v->is_jwt.number, &v->is_jwt, "is false, and only signed JWTs are supported");
    refuse_if(r, v->is_no_jwt.number, &v->is_no_jwt, "is true, and only signed JWTs are supported");
    refuse_if(r, v->issuers.text && !is_one_of(v->trust_type.text, "PEM"), &v->issuers,
              "needs oauth.ssl.truststore.type=PEM");
    if (v->issuers.text || v->trust_store.text) {
        tls->issuers = v->issuers.text ? v->issuers.text : "";
        tls->trust_store = v->issuers.text ? "" : v->trust_store.text;
        tls->trust_password = v->trust_password.text ? v->trust_password.text : "";
        ktls_lay_out_pem(tls, &r->s->mem);
    }
    r->o->timeout_ms = (int32_t)(timeout_s(&v->connect_s) + timeout_s(&v->read_s)) * 1000;
}

// ---- the tokens of clients

static void read_keys(struct reading *r)
{
    enum { MARGIN_S = 60 };
    const struct options *v = &r->v;
    struct koauth_settings *o = r->o;
    refuse_if(r, !v->keys_url.text, &v->keys_url, "is missing");
    refuse_if(r, !v->refresh_s.number, &v->refresh_s, "must be positive");
    refuse_if(r, v->expiry_s.number < v->refresh_s.number + MARGIN_S, &v->expiry_s,
              "must be at least 60 more than oauth.jwks.refresh.seconds");
    refuse_if(r, v->client_id.text && (v->bearer.text || v->bearer_path.text), &v->client_id,
              "excludes oauth.server.bearer.token");
    refuse_if(r, v->bearer.text && strpbrk(v->bearer.text, "\r\n"), &v->bearer, "has a line break");
    o->keys = (struct koauth_place){
        .key = v->keys_url.name, .url = v->keys_url.text, .bearer_path = v->bearer_path.text};
    if (v->client_id.text && v->client_secret.text) {
        o->keys.authorization = basic(r, v->client_id.text, v->client_secret.text);
    } else if (v->bearer.text) {
        o->keys.authorization = arena_fmt(&r->s->mem, "Bearer %s", v->bearer.text);
    }
    o->refresh_ms = v->refresh_s.number * 1000;
    o->keys_life_ms = v->expiry_s.number * 1000;
    o->pause_ms = (v->pause_s.number ? v->pause_s.number : 1) * 1000;
    o->ignores_key_use = v->ignores_use.number;
    if (v->fails_fast.number) {
        buf_fmt(
            r->warnings,
            "%s of %s has no effect: the node starts, and asks for the keys until it has them\n",
            v->fails_fast.name, r->l->name);
    }
}

// As in Strimzi, oauth.check.issuer=false only allows that no issuer is named.
static void read_checks(struct reading *r)
{
    const struct options *v = &r->v;
    struct koauth_settings *o = r->o;
    size_t at;
    refuse_if(r, v->issuer.text ? !*v->issuer.text : v->checks_issuer.number != 0, &v->issuer,
              "must name the issuer, or be left out with oauth.check.issuer=false");
    refuse_if(r, v->checks_audience.number && !slice_str(v->client_id.text).n, &v->checks_audience,
              "needs the audience in oauth.client.id");
    refuse_if(r, v->skips_type.source && v->checks_type.source, &v->skips_type,
              "excludes oauth.check.access.token.type");
    refuse_if(r, !*v->delimiter.text, &v->delimiter, "is empty");
    o->issuer = v->issuer.text ? v->issuer.text : "";
    o->audiences = v->checks_audience.number && v->client_id.text ? v->client_id.text : "";
    o->checks_type = v->checks_type.number && !v->skips_type.number;
    o->groups_delimiter = v->delimiter.text;
    if (v->custom.text) {
        o->custom_check = kclaim_test_read(slice_trim(slice_str(v->custom.text)), &r->s->mem, &at);
        refuse_query(r, o->custom_check, &v->custom, at);
    }
    if (v->groups.text) {
        o->groups = kclaim_path_read(slice_trim(slice_str(v->groups.text)), &r->s->mem, &at);
        refuse_query(r, o->groups, &v->groups, at);
    }
}

// ---- the node's own token

static const char *parameter(struct reading *r, const char *name, const struct option *x)
{
    return x->text ? arena_fmt(&r->s->mem, "&%s=%s", name, encoded(r, x->text)) : "";
}

static void read_client(struct reading *r)
{
    const struct options *v = &r->v;
    struct koauth_settings *o = r->o;
    o->extensions = koauth_extensions(r->s, &o->module, EXTENSION);
    if (v->token_path.text) {
        o->token = (struct koauth_place){
            .key = v->token_path.name, .url = arena_fmt(&r->s->mem, "file:%s", v->token_path.text)};
        return;
    }
    refuse_if(r, !v->token_url.text, &v->token_url,
              "is missing, and nodes log in with tokens here");
    refuse_if(r, !v->client_id.text || !v->client_secret.text, &v->token_url,
              "needs oauth.client.id and oauth.client.secret");
    if (!r->failed) {
        o->token = (struct koauth_place){
            .key = v->token_url.name,
            .url = v->token_url.text,
            .authorization =
                basic(r, encoded(r, v->client_id.text), encoded(r, v->client_secret.text)),
            .form = arena_fmt(&r->s->mem, "grant_type=%s%s%s", encoded(r, v->grant.text),
                              parameter(r, "scope", &v->scope),
                              parameter(r, "audience", &v->audience))};
    }
}

enum err kstrimzi_read(struct ksettings *s, const struct klistener *l, unsigned parts,
                       struct koauth_settings *o, struct buf *warnings, struct buf *why)
{
    struct reading r = {.s = s, .l = l, .o = o, .warnings = warnings, .why = why};
    refuse_unknown(&r);
    for (const struct row *k = rows; k < rows + ROWS; k++) {
        if (k->kind != IDLE) {
            refuse_other_variables(&r, k->name);
            read_option(&r, k);
        }
    }
    read_requests(&r);
    if (parts & KSTRIMZI_USER) {
        read_user(&r);
    }
    if (parts & KSTRIMZI_SERVER) {
        read_keys(&r);
        read_checks(&r);
    }
    if (parts & KSTRIMZI_CLIENT) {
        read_client(&r);
    }
    return r.failed ? ERR_INVALID : ERR_OK;
}
