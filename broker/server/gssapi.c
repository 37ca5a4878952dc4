// SPDX-License-Identifier: Apache-2.0
#include "broker/server/gssapi.h"

#include "broker/server/server.h"

static enum err open_listener(struct kbroker *b, size_t i, struct buf *why)
{
    struct kgssapi *g = &b->gssapi;
    const struct ksasl_kerberos *k = &b->set->listeners[i].sasl.kerberos;
    buf_clear(&g->realm);
    enum err e = b->env->ops->gss_open(b->env, k->principal, k->keytab, &g->listeners[i].key,
                                       &g->realm, why);
    buf_put_u8(&g->realm, 0);
    return e ? e : principal_rules_of_kafka(k->rules, &g->listeners[i].rules, why);
}

enum err kgssapi_open(struct kbroker *b)
{
    struct buf why = {0};
    enum err e = ERR_OK;
    b->gssapi.talks = (struct kerberos){.env = b->env, .asks_in_background = true};
    for (size_t i = 0; i < b->set->listeners_n && e == ERR_OK; i++) {
        const struct klistener *l = &b->set->listeners[i];
        e = l->sasl.kerberos.principal ? open_listener(b, i, &why) : ERR_OK;
        if (e) {
            log_error(&b->env->log, "listeners: %s cannot use Kerberos: %.*s", l->name,
                      SLICE_ARG(buf_slice(&why)));
        }
    }
    buf_fini(&why);
    return e;
}

void kgssapi_fini(struct kbroker *b)
{
    struct kgssapi *g = &b->gssapi;
    kerberos_fini(&g->talks);
    for (size_t i = 0; i < KLISTENERS_MAX; i++) {
        if (g->listeners[i].key) {
            b->env->ops->gss_close(b->env, g->listeners[i].key);
        }
        principal_rules_free(&g->listeners[i].rules);
    }
    buf_fini(&g->realm);
}

void kgssapi_accept(struct kbroker *b, struct kgssapi_step *step, size_t listener,
                    struct slice token)
{
    struct kgssapi *g = &b->gssapi;
    struct kerberos_ask a = {
        .conn = step->conn, .owner = step, .gss = g->listeners[listener].key, .token = token};
    kerberos_step(&g->talks, &a);
}

// The other broker is SERVICE/host, in the realm of this one.
void kgssapi_ask(struct kbroker *b, struct kgssapi_step *step, struct slice host,
                 struct slice token)
{
    const struct ksasl_kerberos *k = &b->set->listeners[b->set->inter].sasl.kerberos;
    const char *realm = strchr(k->principal, '@');
    struct buf to = {0};
    buf_fmt(&to, "%s/", k->service);
    for (size_t i = 0; i < host.n; i++) {
        uint8_t c = host.p[i];
        buf_put_u8(&to, c >= 'A' && c <= 'Z' ? (uint8_t)(c - 'A' + 'a') : c);
    }
    buf_fmt(&to, "%s", realm ? realm : "");
    buf_put_u8(&to, 0);
    struct kerberos_ask a = {.conn = step->conn,
                             .owner = step,
                             .gss = b->gssapi.listeners[b->set->inter].key,
                             .to = (const char *)to.p,
                             .token = token};
    kerberos_step(&b->gssapi.talks, &a);
    buf_fini(&to);
}

bool kgssapi_on_job(struct kbroker *b, struct env_job *job)
{
    struct kerberos *talks = &b->gssapi.talks;
    struct kerberos_answer a;
    if (!kerberos_owns(talks, job)) {
        return false;
    }
    if (!kerberos_on_job(talks, job, &a)) {
        return true;
    }
    const struct kgssapi_step *step = a.owner;
    step->done(step->owner, &a);
    if (a.result != ENV_GSS_MORE) {
        kerberos_closed(talks, a.conn);
    }
    return true;
}

bool kgssapi_user(const struct kbroker *b, size_t listener, struct slice principal,
                  struct buf *user)
{
    struct principal_naming n = {.rules = b->gssapi.listeners[listener].rules,
                                 .default_realm = (const char *)b->gssapi.realm.p};
    struct principal p;
    return principal_read(principal, &p) && principal_shorten(&n, &p, user) && user->n;
}
