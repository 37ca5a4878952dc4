// SPDX-License-Identifier: Apache-2.0
//
// The parts below a client report to a log. Their lines become the caller's warnings and reason
// while the client is set up, and are dropped afterwards, because a failed call says what matters.
#include "broker/outbound/os/own_client.h"

#include <stdlib.h>

#include "base/mem.h"
#include "broker/auth/auth.h"
#include "broker/config/iam.h"
#include "broker/config/kcat_file.h"
#include "broker/outbound/client/job.h"
#include "broker/outbound/os/java_options.h"
#include "broker/outbound/os/listeners_tls.h"
#include "broker/outbound/os/providers.h"
#include "broker/outbound/peer/pool.h"
#include "os/env_uv.h"

enum { TIMEOUT_MS = 15000, CLOSE_ROUNDS = 50, CLOSE_ROUND_MS = 10 };

struct kown_client {
    struct ksettings set;
    struct kloop loop;
    struct kmetadata meta; // only has env and the settings
    struct kauth auth;
    struct kpeers peers;
    struct kclient *client;
    struct buf *warnings, *why; // NULL: it is set up
};

static void on_log(void *ctx, enum log_level level, const char *line)
{
    struct kown_client *c = ctx;
    if (c->why && level == LOG_ERROR) {
        buf_fmt(c->why, "%s%s", c->why->n ? "; " : "", line);
    } else if (c->warnings) {
        buf_fmt(c->warnings, "%s\n", line);
    }
}

// ---- the loop

static void step(void *ctx, const struct env_event *ev)
{
    struct kown_client *c = ctx;
    if (ev->type == ENV_JOB_DONE) {
        if (!kjob_on_done(c->client, ev->job)) {
            kauth_on_job(&c->auth, ev->job);
        }
    } else if (ev->type != ENV_TIMER) {
        kpeers_on_event(&c->peers, ev);
    }
}

static void turn(void *ctx)
{
    kloop_fire_timers(&((struct kown_client *)ctx)->loop);
}

void kown_client_round(struct kown_client *c, struct pollfd *fds, size_t n, int timeout_ms)
{
    struct env *env = c->loop.env;
    struct mono at;
    if (ktimers_next(&c->loop.timers, &at)) {
        timeout_ms = at.ns <= env->now.ns ? 0 : timeout_ms;
        env->ops->timer(env, at);
    }
    env_uv_round(env, &(struct env_uv_user){.ctx = c, .step = step, .turn = turn}, fds, n,
                 timeout_ms);
}

struct kclient *kown_client_get(struct kown_client *c)
{
    return c->client;
}

// ---- settings

struct ksettings *kown_client_settings(struct kown_client *c)
{
    return &c->set;
}

static enum err read_file(struct ksettings *s, const char *file, struct buf *warnings,
                          struct buf *why)
{
    struct buf text = {0}, java = {0};
    enum err e = java_options_read_file(file, &text, why);
    if (e == ERR_OK) {
        kcat_file_to_java(file, buf_slice(&text), &java, warnings);
        e = ksettings_parse(s, file, buf_slice(&java), why);
    }
    buf_fini(&text);
    buf_fini(&java);
    return e;
}

static enum err read_pairs(struct ksettings *s, const char *const *settings, struct buf *why)
{
    enum err e = ERR_OK;
    for (; *settings && e == ERR_OK; settings++) {
        const char *pair = *settings, *value = strchr(pair, '=');
        if (value) {
            ksettings_set(s, slice_trim(slice_of(pair, (size_t)(value - pair))),
                          slice_str(value + 1));
        } else {
            buf_fmt(why, "a setting must be KEY=VALUE");
            e = ERR_INVALID;
        }
    }
    return e;
}

// librdkafka has a file for the key and one for the certificate, where Java has their texts.
static enum err read_pem(struct ksettings *s, const char *file_key, const char *text_key,
                         struct buf *why)
{
    struct kgiven *g = ksettings_given(s, slice_str(file_key));
    if (!g || !*g->value) {
        return ERR_OK;
    }
    struct buf text = {0};
    g->is_used = true;
    const char *path = arena_fmt(&s->mem, "%.*s", SLICE_ARG(slice_trim(slice_str(g->value))));
    enum err e = java_options_read_file(path, &text, why);
    if (e == ERR_OK) {
        ksettings_set(s, slice_str(text_key), buf_slice(&text));
    }
    buf_fini(&text);
    return e;
}

static enum err read_jaas_file(struct ksettings *s, struct buf *why)
{
    char path[4096];
    struct buf text = {0};
    enum err e = ERR_OK;
    if (java_option("java.security.krb5.conf", path, sizeof(path))) {
        setenv("KRB5_CONFIG", path, 1); // for MIT's library; no other thread runs yet
    }
    if (ksettings_is_given(s, "security.protocol") && !ksettings_is_given(s, "sasl.jaas.config") &&
        !ksettings_is_given(s, "sasl.username") &&
        java_option("java.security.auth.login.config", path, sizeof(path))) {
        e = java_options_read_file(path, &text, why);
        ksettings_set_jaas(s, path, buf_slice(&text));
    }
    buf_fini(&text);
    return e;
}

enum err kown_client_finish(struct kown_client *c, struct kclient_settings *out,
                            struct buf *warnings, struct buf *why)
{
    struct ksettings *s = &c->set;
    enum err e = read_pem(s, "ssl.key.location", "ssl.keystore.key", why);
    e = e ? e : read_pem(s, "ssl.certificate.location", "ssl.keystore.certificate.chain", why);
    e = e ? e : read_jaas_file(s, why);
    return e ? e : kclient_settings_finish(s, out, warnings, why);
}

// ---- life

static enum err set_up(struct kown_client *c, int32_t timeout_ms)
{
    struct ksettings *s = &c->set;
    struct kclient_settings own;
    struct env *env;
    enum err e = kown_client_finish(c, &own, c->warnings, c->why);
    if (!e && s->listeners->sasl.iam) {
        s->variable = getenv;
        s->read_file = java_options_read_file;
        e = kiam_read_machine(s, s->listeners->sasl.iam, own.bootstrap->host, c->why);
    }
    e = e ? e : env_uv_new(LOG_WARN, &env);
    if (e) {
        return e;
    }
    env->log = (struct logger){.write = on_log, .ctx = c, .level = LOG_WARN};
    c->loop.env = c->meta.env = env;
    c->meta.set = s;
    c->peers = (struct kpeers){.env = env, .loop = &c->loop, .set = s, .auth = &c->auth};
    e = kauth_init(&c->auth, &c->loop, &c->meta);
    e = e ? e : secure_listeners(env, s);
    timeout_ms = timeout_ms ? timeout_ms : own.timeout_ms;
    c->client = kclient_new(&(struct kclient_options){
        &c->peers, &c->auth.own, own.bootstrap, own.bootstrap_n,
        own.client_id ? own.client_id : "reeve", timeout_ms ? timeout_ms : TIMEOUT_MS});
    kclient_set_routes(c->client, own.routes, own.routes_n);
    return e;
}

static bool explain(enum err e, struct buf *why)
{
    if (e && !why->n) {
        buf_fmt(why, "%s", err_text(e));
    }
    return e == ERR_OK;
}

struct kown_client *kown_client_new(const char *file, const char *const *settings,
                                    struct buf *warnings, struct buf *why)
{
    struct kown_client *c = mem_zalloc(sizeof(*c));
    ksettings_init(&c->set);
    enum err e = file ? read_file(&c->set, file, warnings, why) : ERR_OK;
    e = e ? e : read_pairs(&c->set, settings, why);
    e = e ? e : providers_resolve(&c->set, warnings, why);
    if (!explain(e, why)) {
        kown_client_free(&c);
    }
    return c;
}

bool kown_client_start(struct kown_client *c, int32_t timeout_ms, struct buf *warnings,
                       struct buf *why)
{
    c->warnings = warnings;
    c->why = why;
    enum err e = set_up(c, timeout_ms);
    c->warnings = c->why = NULL;
    return explain(e, why);
}

static bool is_closed(const struct kown_client *c)
{
    return kclient_is_closed(c->client) && kauth_is_idle(&c->auth);
}

void kown_client_free(struct kown_client **client)
{
    struct kown_client *c = *client;
    *client = NULL;
    if (!c) {
        return;
    }
    if (c->client) {
        c->loop.phase = KPHASE_DISCONNECTING;
        kclient_close(c->client);
        kauth_stop(&c->auth);
        for (int i = 0; i < CLOSE_ROUNDS && !is_closed(c); i++) {
            kown_client_round(c, NULL, 0, CLOSE_ROUND_MS);
        }
        if (!is_closed(c)) {
            return; // a job waits for a KDC or an issuer, and the program is about to end
        }
        kclient_free(&c->client);
        kauth_fini(&c->auth);
        ktimers_fini(&c->loop.timers);
        env_uv_free(&c->loop.env);
    }
    ksettings_fini(&c->set);
    mem_free(c);
}
