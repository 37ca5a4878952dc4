// SPDX-License-Identifier: Apache-2.0
#include "broker/auth/issuer.h"

#include <jansson.h>
#include <stdio.h>

#include "base/hash.h"
#include "base/log_rate.h"
#include "base/slice_text.h"
#include "broker/auth/aws/msk.h"
#include "broker/auth/aws/providers.h"
#include "broker/base/load_file.h"
#include "broker/config/tls.h"
#include "broker/limits.h"

enum {
    FILE_MS = 1000,
    RETRY_MIN_MS = 100,
    RETRY_MAX_MS = 10000,
    RENEW_MIN_MS = 1000,
    RENEW_MAX_MS = 86400 * 1000,
    UNKNOWN_LIFE_MS = 60 * 1000, // between requests for a token or credentials without an end
    HTTP_OK = 200
};

// It only names the credentials in messages.
static const struct koauth_place amazon = {.key = "sasl.jaas.config", .url = "IAM"};

static bool is_of_token(const struct kissuer *s)
{
    return s->iam || s->place == &s->set->token;
}

static void document_fini(struct kissuer_document *d)
{
    jwks_fini(&d->keys);
    arena_fini(&d->mem);
    *d = (struct kissuer_document){0};
}

// ---- in the job

static bool read_file(struct kissuer *s)
{
    enum err e = kload_file(s->loop->env, s->place->path, KLIMIT_ISSUER_BYTES, &s->fetch.body);
    if (e) {
        buf_fmt(&s->why, "%s",
                e == ERR_LIMIT ? "it is too large (" KLIMIT_NAME(ISSUER_BYTES) ")" : err_text(e));
    }
    return !s->why.n;
}

// Of the response only the code of RFC 6749 is shown, because some issuers repeat the request.
static void explain_status(struct kissuer *s)
{
    enum { CODE_MAX = 40 };
    struct slice body = buf_slice(&s->fetch.body);
    json_t *j = json_loadb((const char *)body.p, body.n, 0, NULL);
    const char *code = json_string_value(json_object_get(j, "error"));
    buf_fmt(&s->why, "the response has the status %d", s->fetch.status);
    if (code && strlen(code) <= CODE_MAX && !code[strspn(code, "abcdefghijklmnopqrstuvwxyz_")]) {
        buf_fmt(&s->why, " (%s)", code);
    } else if (s->fetch.status / 100 == 3) {
        buf_fmt(&s->why, ", and redirections are followed only for keys");
    }
    json_decref(j);
}

// Kubernetes replaces the file of a service account's token, so each request reads it.
static const char *read_bearer(struct kissuer *s, struct arena *mem)
{
    const char *path = s->place->bearer_path;
    struct buf text = {0};
    enum err e = kload_file(s->loop->env, path, KLIMIT_TOKEN_BYTES, &text);
    struct slice token = slice_trim(buf_slice(&text));
    if (e || !jwt_is_bearer_token(token)) {
        buf_fmt(&s->why, "%s: %s", path, e ? err_text(e) : "it has no token");
    }
    const char *header = arena_fmt(mem, "Bearer %.*s", SLICE_ARG(token));
    buf_fini(&text);
    return header;
}

static bool request(struct kissuer *s)
{
    struct env *env = s->loop->env;
    struct arena mem = {0};
    s->fetch.authorization = s->place->bearer_path ? read_bearer(s, &mem) : s->place->authorization;
    if (!s->why.n && env->ops->fetch(env, &s->fetch, &s->why) == ERR_OK && !s->fetch.is_dry_run &&
        s->fetch.status != HTTP_OK) {
        explain_status(s);
    }
    s->fetch.authorization = NULL;
    arena_fini(&mem);
    return !s->why.n;
}

static bool get_document(struct kissuer *s)
{
    if (s->place->claims) {
        jwt_put_unsigned(s->place, s->began, &s->fetch.body);
        return true;
    }
    return s->place->path ? read_file(s) : request(s);
}

static bool is_requested(const struct kissuer *s)
{
    return !s->place->path && !s->place->claims;
}

static enum jwks_choice choice_of(const struct koauth_settings *o)
{
    return o->rules != KOAUTH_STRIMZI ? JWKS_AS_KAFKA
           : o->ignores_key_use       ? JWKS_OF_ANY_USE
                                      : JWKS_AS_STRIMZI;
}

// Kafka: JwtResponseParser. A file has only the token.
static void read_token(struct kissuer *s, struct slice text)
{
    struct kissuer_document *d = &s->next;
    json_t *j = NULL;
    if (is_requested(s)) {
        j = json_loadb((const char *)text.p, text.n, JSON_DECODE_INT_AS_REAL, NULL);
        text = slice_str(json_string_value(json_object_get(j, "access_token")));
        text = text.n ? text : slice_str(json_string_value(json_object_get(j, "id_token")));
    }
    d->token = arena_copy(&d->mem, slice_trim(text));
    struct jwt t = jwt_peek(s->set, d->token, &d->mem);
    d->user = t.user;
    d->groups = t.groups;
    d->expires = t.expires;
    double life_s = json_number_value(json_object_get(j, "expires_in"));
    if (!t.expires.ms && life_s > 0 && life_s < INT32_MAX) {
        d->expires.ms = s->began.ms + (int64_t)life_s * 1000;
    }
    if (t.refusal) {
        buf_fmt(&s->why, "%s", text.p ? t.refusal : "the response has no access_token");
    }
    json_decref(j);
}

static void ask_amazon(struct kissuer *s)
{
    struct kissuer_document *d = &s->next;
    enum kremote_provider chosen = (enum kremote_provider)s->provider;
    d->aws = arena_zalloc(&d->mem, sizeof(*d->aws));
    if (kaws_providers_ask_iam(s->iam, &chosen, s->loop->env, &s->fetch.is_cancelled, s->began,
                               d->aws, &s->why)) {
        must(s->why.n);
    }
    s->provider = (int)chosen;
    d->expires = d->aws->ends;
    d->hash = 1;
}

static void run(struct env_job *job)
{
    struct kissuer *s = (struct kissuer *)job;
    if (s->iam) {
        ask_amazon(s);
    } else if (get_document(s)) {
        struct slice text = buf_slice(&s->fetch.body);
        uint64_t hash = hash_bytes(s->loop->env->seed, text) | 1;
        // The same response may give an opaque token a new life.
        s->next.hash = hash == s->now.hash && (s->place->path || !is_of_token(s)) ? 0 : hash;
        if (s->next.hash && is_of_token(s)) {
            read_token(s, text);
        } else if (s->next.hash && !jwks_read(&s->next.keys, choice_of(s->set), text, &s->why)) {
            must(s->why.n);
        }
    }
    buf_fini(&s->fetch.body);
}

// ---- on the loop

static void on_timer(void *issuer)
{
    struct kissuer *s = issuer;
    struct env *env = s->loop->env;
    if (kloop_is_stopping(s->loop)) {
        return;
    }
    s->is_running = true;
    s->began = env->wall;
    if (!is_requested(s)) {
        env->ops->job(env, ENV_LANE_READ, &s->job);
    } else {
        env->ops->aside(env, &s->job);
    }
}

static void take(struct kissuer *s)
{
    const struct logger *log = &s->loop->env->log;
    const struct koauth_place *p = s->place;
    bool is_new = s->next.hash != 0;
    if (is_new) {
        document_fini(&s->now);
        s->now = s->next;
        s->next = (struct kissuer_document){0};
    }
    const struct jwks *keys = &s->now.keys;
    if (is_new && !is_of_token(s) && (keys->skipped || !keys->n)) {
        log_some(log, LOG_WARN, LOG_ONE, hash_bytes(0, slice_str(p->url)), "%s=%s: %s", p->key,
                 p->url, keys->skipped ? keys->skipped : "it has no key for signatures");
    }
    if (is_new && !is_of_token(s)) {
        log_info(log, "%s has new keys for tokens; %zu can be used", p->url, keys->n);
    } else if (s->failures) {
        log_info(log, "%s=%s works again", p->key, p->url);
    }
    s->fetched = s->loop->env->now;
    s->failures = 0;
}

static bool have_expired(const struct kissuer *s)
{
    return !is_of_token(s) && s->set->keys_life_ms &&
           mono_diff_ms(s->loop->env->now, s->fetched) >= s->set->keys_life_ms;
}

static void note_failure(struct kissuer *s)
{
    const struct koauth_place *p = s->place;
    const char *effect = s->now.hash && !have_expired(s)   ? "what it gave last stays in use"
                         : s->iam || s->set->may_be_opaque ? "the other cluster cannot be reached"
                         : is_of_token(s)                  ? "this node cannot log in at others"
                                                           : "no token can be checked";
    snprintf(s->failure, sizeof(s->failure), "%.*s", SLICE_ARG(buf_slice(&s->why)));
    s->failures++;
    s->failures_total++;
    log_some(&s->loop->env->log, s->now.hash ? LOG_WARN : LOG_ERROR, LOG_ONE,
             hash_bytes(0, slice_str(p->url)), "%s=%s: %.*s; %s, and it is tried again", p->key,
             p->url, SLICE_ARG(buf_slice(&s->why)), effect);
}

static int64_t pause_ms(const struct kissuer *s)
{
    if (s->place->path) {
        return FILE_MS;
    }
    if (s->failures) {
        int64_t ms = (int64_t)RETRY_MIN_MS << (s->failures < 16 ? s->failures - 1 : 15);
        int64_t most =
            slice_number_or(slice_str(s->iam ? s->iam->pause_max_ms : ""), INT32_MAX, RETRY_MAX_MS);
        return ms < most ? ms : most < RETRY_MIN_MS ? RETRY_MIN_MS : most;
    }
    if (!is_of_token(s)) {
        return s->set->refresh_ms;
    }
    if (!s->now.expires.ms) {
        return UNKNOWN_LIFE_MS;
    }
    int64_t ms = (s->now.expires.ms - s->loop->env->wall.ms) / 5 * 4;
    return ms < 0              ? RETRY_MAX_MS // the clocks differ
           : ms < RENEW_MIN_MS ? RENEW_MIN_MS
           : ms > RENEW_MAX_MS ? RENEW_MAX_MS
                               : ms;
}

void kissuer_on_job(struct kissuer *s)
{
    s->is_running = false;
    if (!s->why.n) {
        take(s);
    } else if (!s->fetch.is_cancelled) {
        note_failure(s);
    }
    document_fini(&s->next);
    buf_clear(&s->why);
    kloop_after(s->loop, &s->timer, pause_ms(s));
    for (size_t n = s->waits_n; n > 0 && s->waits_n; n--) { // `done` may begin to wait again
        struct kissuer_wait *w = TAILQ_FIRST(&s->waits);
        kissuer_cancel(w);
        w->done(w->owner);
    }
}

void kissuer_want(struct kissuer *s)
{
    struct mono now = s->loop->env->now, at = s->quiet_until.ns > now.ns ? s->quiet_until : now;
    if (!s->is_running && s->timer.at.ns > at.ns) {
        kloop_at(s->loop, &s->timer, at);
        s->quiet_until = mono_add_ms(at, s->set ? s->set->pause_ms : KLIMIT_ISSUER_PAUSE_MS);
    }
}

bool kissuer_await(struct kissuer *s, struct kissuer_wait *w)
{
    must(!w->of);
    if (s->waits_n == KLIMIT_WAITING_LOGINS) {
        return false;
    }
    w->of = s;
    TAILQ_INSERT_TAIL(&s->waits, w, link);
    s->waits_n++;
    kissuer_want(s);
    return true;
}

void kissuer_cancel(struct kissuer_wait *w)
{
    if (w->of) {
        TAILQ_REMOVE(&w->of->waits, w, link);
        w->of->waits_n--;
        w->of = NULL;
    }
}

// ---- logins

const struct jwks *kissuer_keys(const struct kissuer *s)
{
    static const struct jwks none;
    return have_expired(s) ? &none : &s->now.keys;
}

bool kissuer_has_failed(const struct kissuer *s)
{
    return s->failures > slice_number_or(slice_str(s->iam ? s->iam->retries : ""), INT32_MAX, 0);
}

bool kissuer_put_token(const struct kissuer *s, enum ksasl_mechanism m, struct slice host,
                       struct buf *to)
{
    if (!s->iam) {
        buf_put_slice(to, s->now.token);
        return true;
    }
    struct slice found = kiam_region_for(s->iam, host, to);
    char region[64];
    snprintf(region, sizeof(region), "%.*s", SLICE_ARG(found));
    if (found.p && m == KSASL_MSK_IAM) {
        kmsk_put_message(to, s->now.aws, host, region, s->loop->env->wall);
    } else if (found.p) {
        kmsk_put_token(to, s->now.aws, region, s->loop->env->wall);
    }
    return found.p != NULL;
}

void kissuer_explain(const struct kissuer *s, struct buf *why)
{
    if (s->now.aws && kaws_is_true(s->iam->shows_key)) {
        buf_fmt(why, " (the access key is %s)", s->now.aws->id);
    }
    if (s->failures) {
        buf_fmt(why, "%s%s: %s", s->now.hash ? "; the renewal fails: " : "",
                s->iam ? "IAM" : s->place->key, s->failure);
    }
}

// ---- life

static void try_at_start(struct kissuer *s)
{
    s->began = s->loop->env->wall;
    if (is_requested(s)) {
        s->fetch.is_dry_run = true;
        request(s);
        s->fetch.is_dry_run = false;
        return;
    }
    run(&s->job);
    const struct jwks *keys = &s->next.keys;
    if (!s->why.n && !is_of_token(s) && !keys->n) {
        buf_fmt(&s->why, "%s", keys->skipped ? keys->skipped : "it has no key for signatures");
    }
}

static struct kissuer *make(struct kloop *loop, const struct koauth_place *place)
{
    struct kissuer *s = mem_alloc(sizeof(*s));
    *s = (struct kissuer){.job.run = run,
                          .loop = loop,
                          .place = place,
                          .fetched = loop->env->now,
                          .quiet_until = loop->env->now};
    TAILQ_INIT(&s->waits);
    ktimer_init(&s->timer, on_timer, s);
    kloop_after(loop, &s->timer, 0);
    return s;
}

static struct kissuer *make_for_oauth(struct kloop *loop, const struct koauth_settings *set,
                                      const struct koauth_place *place)
{
    struct kissuer *s = make(loop, place);
    s->set = set;
    s->fetch = (struct env_fetch){.url = place->url,
                                  .form = place->form,
                                  .stores = ktls_stores(&set->tls),
                                  .timeout_ms = set->timeout_ms,
                                  .bytes_max = KLIMIT_ISSUER_BYTES};
    return s;
}

struct kissuer *kissuer_new_for(struct kloop *loop, const struct ksasl *login)
{
    if (!login->iam) {
        return login->oauth ? make_for_oauth(loop, login->oauth, &login->oauth->token) : NULL;
    }
    struct kissuer *s = make(loop, &amazon);
    s->iam = login->iam;
    s->provider = (int)login->iam->provider;
    return s;
}

struct kissuer *kissuer_new(struct kloop *loop, const struct koauth_settings *set,
                            const struct koauth_place *place)
{
    struct kissuer *s = make_for_oauth(loop, set, place);
    try_at_start(s);
    if (s->why.n) {
        log_error(&loop->env->log, "%s=%s: %.*s", place->key, place->url,
                  SLICE_ARG(buf_slice(&s->why)));
        kissuer_free(&s);
    } else if (!is_requested(s)) {
        kissuer_on_job(s);
    }
    return s;
}

void kissuer_stop(struct kissuer *s)
{
    s->fetch.is_cancelled = true;
}

void kissuer_free(struct kissuer **sp)
{
    struct kissuer *s = *sp;
    *sp = NULL;
    if (s) {
        kloop_cancel(s->loop, &s->timer);
        document_fini(&s->now);
        document_fini(&s->next);
        buf_fini(&s->why);
        mem_free(s);
    }
}
