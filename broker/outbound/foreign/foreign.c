// SPDX-License-Identifier: Apache-2.0
//
// A client is opened in up to two jobs, because decrypting, certificates and keytabs take time:
//
//   read_text() -> open_dial_tls(), if it has TLS -> load_tls() -> `done`
//
// An env without TLS for dials has no threads either, so a timer reads the text there. A released
// client stays in the list until its jobs and connections have ended.
#include "broker/outbound/foreign/foreign.h"

#include "base/mem.h"
#include "broker/auth/auth.h"
#include "broker/config/oauth.h"
#include "broker/config/tls.h"
#include "broker/outbound/foreign/text.h"
#include "broker/outbound/peer/pool.h"

enum { TIMEOUT_MS = 15000 };

struct opening {
    struct kforeign foreign; // first
    struct kforeigns *all;
    LIST_ENTRY(opening) link;
    void (*done)(struct kforeign *f); // NULL: it is released
    struct ktimer timer;
    struct env_job job;
    bool is_running; // the job, which then owns the following

    struct slice given;
    char salt[DIGEST_NONCE];
    struct kforeign_text text;
    struct kdial_profile as;
    struct buf why;
};

static struct opening *opening_of(struct env_job *job)
{
    return (struct opening *)(void *)((char *)job - offsetof(struct opening, job));
}

// ---- jobs

static void open_keytab(struct opening *x, const struct ksasl_kerberos *k)
{
    struct env *env = x->all->loop->env;
    struct buf realm = {0}, why = {0};
    if (env->ops->gss_open(env, k->principal, k->keytab, &x->as.kerberos, &realm, &why)) {
        buf_fmt(&x->why, "the link cannot use Kerberos: %.*s", SLICE_ARG(buf_slice(&why)));
    }
    buf_fini(&realm);
    buf_fini(&why);
}

static void read_text(struct env_job *job)
{
    struct opening *x = opening_of(job);
    const struct klistener *l = x->text.set.listeners;
    if (kforeign_text_read(&x->text, x->given, x->all->meta->config.file,
                           slice_of(x->salt, sizeof(x->salt)), &x->why)) {
        must(x->why.n);
    } else if (l->sasl.kerberos.principal) {
        open_keytab(x, &l->sasl.kerberos);
    }
}

static void load_tls(struct env_job *job)
{
    struct opening *x = opening_of(job);
    const struct ktls *t = &x->text.set.listeners->tls;
    struct env_dial_tls rules = {.stores = ktls_stores(t),
                                 .protocols = *t->protocols ? t->protocols : NULL,
                                 .ciphers = *t->ciphers ? t->ciphers : NULL,
                                 .checks_hosts = *t->check_hosts != 0};
    rules.stores.key_store = t->own_pem ? "the ssl.keystore.key of a link" : NULL;
    if (job->env->ops->load_dial_tls(job->env, x->as.security, &rules, &x->why)) {
        must(x->why.n);
    }
}

// ---- on the loop

static void begin_job(struct opening *x, void (*run)(struct env_job *job))
{
    struct env *env = x->all->loop->env;
    x->job = (struct env_job){.run = run};
    x->is_running = true;
    env->ops->aside(env, &x->job);
}

// See KOAUTH_SAME_TRUST.
static bool shares_trust(const struct klistener *l)
{
    return l->sasl.oauth && *l->sasl.oauth->tls.issuers &&
           l->sasl.oauth->tls.issuers == l->tls.issuers;
}

static void make_client(struct opening *x)
{
    const struct ksasl *login = &x->text.set.listeners->sasl;
    const struct kclient_settings *own = &x->text.own;
    x->as.login = login->is_on ? login : NULL;
    x->as.tokens = kissuer_new_for(x->all->loop, login);
    x->foreign.has_new_login = login->iam || shares_trust(x->text.set.listeners);
    x->foreign.stored = x->text.stored;
    x->foreign.exposure = x->text.exposure;
    x->foreign.client = kclient_new(
        &(struct kclient_options){x->all->peers, &x->as, own->bootstrap, own->bootstrap_n,
                                  own->client_id ? own->client_id : "reeve-link",
                                  own->timeout_ms ? own->timeout_ms : TIMEOUT_MS});
}

static void advance(struct opening *x)
{
    struct env *env = x->all->loop->env;
    if (!x->why.n && x->text.set.listeners->tls.is_on && x->as.security == ENV_PLAIN) {
        enum err e =
            env->ops->open_dial_tls ? env->ops->open_dial_tls(env, &x->as.security) : ERR_LIMIT;
        if (e == ERR_OK) {
            begin_job(x, load_tls);
            return;
        }
        buf_fmt(&x->why, "this broker has no room for another link with TLS; try again later");
    }
    if (x->why.n) {
        x->foreign.why = arena_fmt(&x->text.set.mem, "%.*s", SLICE_ARG(buf_slice(&x->why)));
    } else {
        make_client(x);
    }
    x->done(&x->foreign);
}

static void on_timer(void *opening)
{
    struct opening *x = opening;
    read_text(&x->job);
    advance(x);
}

void kforeigns_survey(const struct kforeigns *all, struct ktls_survey *to)
{
    const struct opening *x;
    LIST_FOREACH (x, &all->all, link) {
        if (x->done && x->foreign.client && x->foreign.link.n && x->as.security != ENV_PLAIN) {
            ktls_survey_add_link(to, all->loop->env, x->as.security, x->foreign.link);
        }
    }
}

bool kforeigns_on_job(struct kforeigns *all, struct env_job *job)
{
    struct opening *x;
    LIST_FOREACH (x, &all->all, link) {
        if (job == &x->job) {
            x->is_running = false;
            if (x->done) {
                advance(x);
            }
            return true;
        }
        if (x->as.tokens && job == &x->as.tokens->job) {
            kissuer_on_job(x->as.tokens);
            return true;
        }
    }
    return false;
}

// ---- life

struct kforeign *kforeign_open(struct kforeigns *all, struct slice text,
                               void (*done)(struct kforeign *f), void *owner)
{
    struct opening *x = mem_alloc(sizeof(*x));
    *x = (struct opening){.foreign.owner = owner,
                          .all = all,
                          .done = done,
                          .as = {.security = ENV_PLAIN, .is_outsider = true}};
    ksettings_init(&x->text.set);
    x->given = arena_copy(&x->text.set.mem, text);
    kauth_nonce(all->peers->auth, x->salt);
    ktimer_init(&x->timer, on_timer, x);
    LIST_INSERT_HEAD(&all->all, x, link);
    if (all->loop->env->ops->open_dial_tls) {
        begin_job(x, read_text);
    } else {
        kloop_after(all->loop, &x->timer, 0);
    }
    return &x->foreign;
}

void kforeign_release(struct kforeign **f)
{
    struct opening *x = (struct opening *)*f;
    *f = NULL;
    if (!x) {
        return;
    }
    x->done = NULL;
    kloop_cancel(x->all->loop, &x->timer);
    if (x->as.tokens) {
        kissuer_stop(x->as.tokens);
    }
    if (x->foreign.client) {
        kclient_close(x->foreign.client);
    }
}

// A step of Kerberos may outlive its connection, and uses the key.
static bool has_ended(const struct opening *x)
{
    return !x->done && !x->is_running &&
           (!x->foreign.client || kclient_is_closed(x->foreign.client)) &&
           (!x->as.tokens || !x->as.tokens->is_running) &&
           (!x->as.kerberos || kgssapi_is_idle(x->all->peers->auth));
}

static void free_opening(struct opening *x)
{
    struct env *env = x->all->loop->env;
    kclient_free(&x->foreign.client);
    kissuer_free(&x->as.tokens);
    if (x->as.kerberos) {
        env->ops->gss_close(env, x->as.kerberos);
    }
    if (x->as.security != ENV_PLAIN) {
        env->ops->close_dial_tls(env, x->as.security);
    }
    ksettings_fini(&x->text.set);
    buf_fini(&x->why);
    LIST_REMOVE(x, link);
    mem_free(x);
}

void kforeigns_run(struct kforeigns *all)
{
    for (struct opening *x = LIST_FIRST(&all->all), *next; x; x = next) {
        next = LIST_NEXT(x, link);
        if (has_ended(x)) {
            free_opening(x);
        }
    }
}

bool kforeigns_are_idle(const struct kforeigns *all)
{
    return LIST_EMPTY(&all->all);
}

void kforeigns_fini(struct kforeigns *all)
{
    kforeigns_run(all);
    must(kforeigns_are_idle(all));
}
