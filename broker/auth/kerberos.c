// SPDX-License-Identifier: Apache-2.0
#include "broker/auth/kerberos.h"

#include "broker/auth/auth.h"
#include "broker/config/listeners.h"

static enum err open_listener(struct kauth *auth, size_t i, struct buf *why)
{
    struct kgssapi *g = &auth->gssapi;
    const struct ksasl_kerberos *k = &auth->set->listeners[i].sasl.kerberos;
    buf_clear(&g->realm);
    enum err e = auth->env->ops->gss_open(auth->env, k->principal, k->keytab, &g->listeners[i].key,
                                          &g->realm, why);
    buf_put_u8(&g->realm, 0);
    return e ? e : principal_rules_of_kafka(k->rules, &g->listeners[i].rules, why);
}

enum err kgssapi_open(struct kauth *auth)
{
    struct buf why = {0};
    enum err e = ERR_OK;
    auth->gssapi.talks = (struct kerberos){.env = auth->env, .asks_aside = true};
    for (size_t i = 0; i < auth->set->listeners_n && e == ERR_OK; i++) {
        const struct klistener *l = &auth->set->listeners[i];
        e = l->sasl.kerberos.principal ? open_listener(auth, i, &why) : ERR_OK;
        if (e) {
            log_error(&auth->env->log, "%s%s cannot use Kerberos: %.*s",
                      klisteners_prefix(auth->set), l->name, SLICE_ARG(buf_slice(&why)));
        }
    }
    buf_fini(&why);
    return e;
}

void kgssapi_fini(struct kauth *auth)
{
    struct kgssapi *g = &auth->gssapi;
    kerberos_fini(&g->talks);
    for (size_t i = 0; i < KLISTENERS_MAX; i++) {
        if (g->listeners[i].key) {
            auth->env->ops->gss_close(auth->env, g->listeners[i].key);
        }
        principal_rules_free(&g->listeners[i].rules);
    }
    buf_fini(&g->realm);
}

void kgssapi_accept(struct kauth *auth, struct kgssapi_step *step, size_t listener,
                    struct slice token)
{
    struct kgssapi *g = &auth->gssapi;
    struct kerberos_ask a = {
        .conn = step->conn, .owner = step, .gss = g->listeners[listener].key, .token = token};
    kerberos_step(&g->talks, &a);
}

// The principal of the other broker is SERVICE/host, in the realm of this broker. A client may be
// in another realm, so krb5.conf decides for it.
void kgssapi_initiate(struct kauth *auth, struct kgssapi_step *step, const struct kdial_profile *as,
                      struct slice host, struct slice token)
{
    const struct ksasl_kerberos *k = &as->login->kerberos;
    const char *realm = as->is_outsider ? NULL : strchr(k->principal, '@');
    struct buf to = {0};
    buf_fmt(&to, "%s%c", k->service, as->is_outsider ? '@' : '/');
    for (size_t i = 0; i < host.n; i++) {
        uint8_t c = host.p[i];
        buf_put_u8(&to, c >= 'A' && c <= 'Z' ? (uint8_t)(c - 'A' + 'a') : c);
    }
    buf_fmt(&to, "%s", realm ? realm : "");
    buf_put_u8(&to, 0);
    struct kerberos_ask a = {.conn = step->conn,
                             .owner = step,
                             .gss = as->kerberos,
                             .to = (const char *)to.p,
                             .token = token};
    kerberos_step(&auth->gssapi.talks, &a);
    buf_fini(&to);
}

bool kgssapi_on_job(struct kauth *auth, struct env_job *job)
{
    struct kerberos *talks = &auth->gssapi.talks;
    struct kerberos_answer a;
    if (!kerberos_owns(talks, job)) {
        return false;
    }
    if (kerberos_on_job(talks, job, &a)) {
        const struct kgssapi_step *step = a.owner;
        step->done(step->owner, &a);
        if (a.result != ENV_GSS_MORE) {
            kerberos_closed(talks, a.conn);
        }
    }
    return true;
}

void kgssapi_on_closed(struct kauth *auth, uint32_t conn)
{
    kerberos_closed(&auth->gssapi.talks, conn);
}

bool kgssapi_is_idle(const struct kauth *auth)
{
    return kerberos_is_idle(&auth->gssapi.talks);
}

bool kgssapi_user(const struct kauth *auth, size_t listener, struct slice principal,
                  struct buf *user)
{
    struct principal_naming n = {.rules = auth->gssapi.listeners[listener].rules,
                                 .default_realm = (const char *)auth->gssapi.realm.p};
    struct principal p;
    return principal_read(principal, &p) && principal_shorten(&n, &p, user) && user->n;
}
