// SPDX-License-Identifier: Apache-2.0
#include "broker/auth/auth.h"

static enum err open_issuers(struct kauth *auth, struct kloop *loop)
{
    for (size_t i = 0; i < auth->set->listeners_n; i++) {
        const struct koauth_settings *o = auth->set->listeners[i].sasl.oauth;
        if (o && o->keys.url && !(auth->issuers[i] = kissuer_new(loop, o, &o->keys))) {
            return ERR_INVALID;
        }
        if (o && o->token.url &&
            !(auth->issuers[KAUTH_OWN_TOKEN] = kissuer_new(loop, o, &o->token))) {
            return ERR_INVALID;
        }
    }
    return ERR_OK;
}

static void free_issuers(struct kauth *auth)
{
    for (size_t i = 0; i < KAUTH_ISSUERS; i++) {
        kissuer_free(&auth->issuers[i]);
    }
}

enum err kauth_init(struct kauth *auth, struct kloop *loop, const struct kmetadata *meta)
{
    *auth = (struct kauth){.env = meta->env, .set = meta->set, .meta = meta};
    kdelegation_init(&auth->delegation, auth->env->seed);
    enum err e = kgssapi_open(auth);
    e = e ? e : open_issuers(auth, loop);
    size_t inter = auth->set->inter;
    const struct klistener *l = &auth->set->listeners[inter];
    if (l->sasl.iam) {
        auth->issuers[KAUTH_OWN_TOKEN] = kissuer_new_for(loop, &l->sasl);
    }
    auth->own =
        (struct kdial_profile){.security = l->tls.is_on ? env_numbered_tls(inter) : ENV_PLAIN,
                               .login = l->sasl.is_on ? &l->sasl : NULL,
                               .tokens = auth->issuers[KAUTH_OWN_TOKEN],
                               .kerberos = auth->gssapi.listeners[inter].key,
                               .client_id = SLICE_LIT("broker"),
                               .is_outsider = auth->set->is_client};
    return e;
}

void kauth_fini(struct kauth *auth)
{
    free_issuers(auth);
    kgssapi_fini(auth);
    kdelegation_fini(&auth->delegation);
    kauthorizer_fini(&auth->authorizer);
}

enum err kauth_check_issuers(struct env *env, const struct ksettings *set)
{
    struct kloop loop = {.env = env};
    struct kauth auth = {.set = set};
    enum err e = open_issuers(&auth, &loop);
    free_issuers(&auth);
    ktimers_fini(&loop.timers);
    return e;
}

bool kauth_on_job(struct kauth *auth, struct env_job *job)
{
    for (size_t i = 0; i < KAUTH_ISSUERS; i++) {
        if (auth->issuers[i] && job == &auth->issuers[i]->job) {
            kissuer_on_job(auth->issuers[i]);
            return true;
        }
    }
    return kcertificates_on_job(auth, job) || kgssapi_on_job(auth, job);
}

void kauth_stop(struct kauth *auth)
{
    for (size_t i = 0; i < KAUTH_ISSUERS; i++) {
        if (auth->issuers[i]) {
            kissuer_stop(auth->issuers[i]);
        }
    }
}

bool kauth_is_idle(const struct kauth *auth)
{
    bool is_idle = kgssapi_is_idle(auth) && !auth->certificates.jobs;
    for (size_t i = 0; i < KAUTH_ISSUERS; i++) {
        is_idle &= !auth->issuers[i] || !auth->issuers[i]->is_running;
    }
    return is_idle;
}

struct kauth_counts kauth_count(const struct kauth *auth)
{
    struct kauth_counts n = {.failed_logins = auth->failed_logins, .keys_fetched_ns = INT64_MAX};
    for (size_t i = 0; i < KAUTH_ISSUERS; i++) {
        const struct kissuer *s = auth->issuers[i];
        n.failed_fetches += s ? s->failures_total : 0;
        if (s && i != KAUTH_OWN_TOKEN && s->fetched.ns < n.keys_fetched_ns) {
            n.keys_fetched_ns = s->fetched.ns;
        }
    }
    return n;
}

struct jwt kauth_check_token(const struct kauth *auth, size_t listener, struct slice token,
                             struct arena *mem)
{
    const struct kissuer *issuer = auth->issuers[listener];
    return jwt_check(auth->set->listeners[listener].sasl.oauth,
                     issuer ? kissuer_keys(issuer) : NULL, token, auth->env->wall, mem);
}

void kauth_nonce(struct kauth *auth, char nonce[DIGEST_NONCE])
{
    digest_nonce(auth->env->seed, ++auth->nonces, nonce);
}

struct slice kauth_credential(const struct kauth *auth, struct slice user, const char *mechanism,
                              struct arena *mem)
{
    if (auth->source.ctx) {
        return auth->source.credential(auth->source.ctx, user, mechanism, mem);
    }
    const char *path = arena_fmt(mem, "users/%.*s", SLICE_ARG(kentity_encode(user, mem)));
    return kentity_value(kentities_get(&auth->meta->entities, slice_str(path)), mechanism);
}
