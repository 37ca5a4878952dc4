// SPDX-License-Identifier: Apache-2.0
#include "broker/auth/certificates.h"

#include "base/hash.h"
#include "broker/auth/auth.h"
#include "broker/auth/sealed.h"
#include "broker/config/roles.h"
#include "broker/config/tls.h"
#include "broker/metadata/rules.h"

struct job {
    struct env_job job; // first; its owner is the struct kcertificates
    struct kcertificates *all;
    const struct ksettings *file;
    struct krenewal *check;       // NULL: the job puts `after` in force
    bool stores_in_clear;         // as Kafka's brokers expect it in KRaft
    struct kconfig before, after; // the stored settings
    char nonce[DIGEST_NONCE];
    struct arena mem;
};

// A listener with TLS, as a job sees it.
struct port {
    const struct klistener *l;
    struct env *env;
    enum env_security kind;
    bool is_between_nodes;
    uint64_t *in_force;
};

// ---- keys

struct store_key {
    enum ktls_store_key key; // KTLS_STORE_KEYS: it is another key
    struct slice listener;   // null: the key is for all
    bool is_hidden;
};

static struct store_key store_key_of(struct slice name)
{
    struct store_key k = {.key = KTLS_STORE_KEYS};
    const struct ksetting *row = slice_has_prefix(name, SLICE_LIT("listener.name."))
                                     ? ksetting_find_any(name, &k.listener)
                                     : NULL;
    k.key = ktls_store_key_of(row);
    k.is_hidden = row && k.key != KTLS_STORE_KEYS && row->type == KSETTING_SECRET;
    return k;
}

static bool is_of(struct store_key k, const struct klistener *l)
{
    return k.key != KTLS_STORE_KEYS && ksetting_same_word(k.listener, slice_str(l->name));
}

static bool has_store_keys(struct kconfig c)
{
    for (int32_t i = 0; i < c.own_n; i++) {
        if (store_key_of(c.own[i].key).key != KTLS_STORE_KEYS) {
            return true;
        }
    }
    return false;
}

// ---- the stores of a listener, in a job

static struct slice open_value(struct job *j, struct slice value)
{
    if (!ksealed_is(value)) {
        return value;
    }
    struct slice plain = ksealed_open(j->file->encoder_secret, value, &j->mem);
    return plain.p ? plain : ksealed_open(j->file->encoder_old_secret, value, &j->mem);
}

// A stored file replaces the PEM of server.properties, and stored PEM replaces its file.
static const char *settle(struct ktls *t, const struct ktls *file, const bool is_stored[])
{
    bool has_pem = (is_stored[KTLS_KEY] && *t->key) || (is_stored[KTLS_CHAIN] && *t->chain);
    if (is_stored[KTLS_KEY_STORE] && *t->key_store && !has_pem) {
        t->key = t->chain = "";
    } else if (!is_stored[KTLS_KEY_STORE] && has_pem) {
        t->key_store = "";
    }
    if (is_stored[KTLS_TRUST_STORE] && *t->trust_store && !is_stored[KTLS_ISSUERS]) {
        t->issuers = "";
    } else if (!is_stored[KTLS_TRUST_STORE] && is_stored[KTLS_ISSUERS] && *t->issuers) {
        t->trust_store = "";
    }
    if (*t->key_store && (*t->key || *t->chain)) {
        return "both ssl.keystore.location and ssl.keystore.key would be set; delete one";
    }
    if (*t->trust_store && *t->issuers) {
        return "both ssl.truststore.location and ssl.truststore.certificates would be set; delete "
               "one";
    }
    if (!*t->key != !*t->chain) {
        return "ssl.keystore.key and ssl.keystore.certificate.chain need each other";
    }
    bool loses_key = (*file->key_store || *file->key) && !*t->key_store && !*t->key;
    bool loses_trust = (*file->trust_store || *file->issuers) && !*t->trust_store && !*t->issuers;
    return loses_key || loses_trust ? "a store cannot be removed at run time" : NULL;
}

// Lays the stored keys over server.properties. Returns why that is not possible, or NULL.
static const char *find_stores(struct job *j, const struct klistener *l, struct kconfig stored,
                               struct ktls *t)
{
    bool is_stored[KTLS_STORE_KEYS] = {0};
    *t = l->tls;
    for (int32_t i = 0; i < stored.own_n; i++) {
        struct store_key k = store_key_of(stored.own[i].key);
        if (!is_of(k, l)) {
            continue;
        }
        struct slice value = k.is_hidden ? open_value(j, stored.own[i].value) : stored.own[i].value;
        if (!value.p) {
            return arena_fmt(&j->mem,
                             "the stored %s cannot be decrypted with password.encoder.secret; set "
                             "it again",
                             ktls_store_key_name(k.key));
        }
        *ktls_store_field(t, k.key) = arena_fmt(&j->mem, "%.*s", SLICE_ARG(slice_trim(value)));
        is_stored[k.key] = true;
    }
    const char *why = settle(t, &l->tls, is_stored);
    ktls_lay_out_pem(t, &j->mem);
    return why;
}

static uint64_t hash_of(const struct job *j, struct ktls t)
{
    uint64_t hash = j->job.env->seed;
    for (enum ktls_store_key key = 0; key < KTLS_STORE_KEYS; key++) {
        const char *text = *ktls_store_field(&t, key);
        hash = hash_bytes(hash, slice_of(text, strlen(text) + 1));
    }
    return hash | 1;
}

static bool is_in_force(const struct job *j, const struct port *p, const struct ktls *t)
{
    return hash_of(j, *t) == (*p->in_force ? *p->in_force : hash_of(j, p->l->tls));
}

static const char *renew(struct job *j, const struct port *p, const struct ktls *t, unsigned how)
{
    struct env_stores stores = ktls_stores(t);
    struct buf why = {0};
    enum err e = p->env->ops->renew_tls(p->env, p->kind, &stores, how, &why);
    const char *text = e ? arena_fmt(&j->mem, "%.*s", SLICE_ARG(buf_slice(&why))) : NULL;
    buf_fini(&why);
    if (e == ERR_OK && how & ENV_RENEW_TAKE) {
        *p->in_force = hash_of(j, *t);
        log_info(&j->job.env->log, "listener %s has read its certificates again%s%s", p->l->name,
                 stores.key_store ? ", its own from " : "",
                 stores.key_store ? stores.key_store : "");
    }
    return text;
}

static void put_in_force(struct job *j, const struct port *p)
{
    struct ktls t;
    const char *why = find_stores(j, p->l, j->after, &t);
    why = why || is_in_force(j, p, &t) ? why : renew(j, p, &t, ENV_RENEW_TAKE);
    if (why) {
        log_error(&j->job.env->log,
                  "listener %s cannot use the stores that were set at run time, and the former "
                  "ones stay: %s",
                  p->l->name, why);
    }
}

// A request that names the stores in force asks to read their files again. Those are read anyway
// when they change, so their names are not compared.
static void check(struct job *j, const struct port *p)
{
    struct krenewal *r = j->check;
    bool is_named = false;
    for (int32_t i = 0; i < r->changes_n; i++) {
        is_named |= is_of(store_key_of(r->changes[i].key), p->l);
    }
    for (int32_t i = 0; !r->keeps && i < j->before.own_n; i++) {
        is_named |= is_of(store_key_of(j->before.own[i].key), p->l);
    }
    if (!is_named || r->refusal) {
        return;
    }
    struct ktls t, was;
    const char *why = find_stores(j, p->l, j->after, &t);
    unsigned how = 0;
    if (!why && !is_in_force(j, p, &t)) {
        how = (j->file->ssl_allow_subject ? 0 : ENV_RENEW_SAME_SUBJECT) |
              (j->file->ssl_allow_names ? 0 : ENV_RENEW_SAME_NAMES) |
              (p->is_between_nodes ? ENV_RENEW_MUTUAL : 0);
    }
    // If the stored settings stay as they are, no second step follows.
    if (!why && !r->validate_only && !find_stores(j, p->l, j->before, &was) &&
        hash_of(j, was) == hash_of(j, t)) {
        how |= ENV_RENEW_TAKE;
    }
    why = why ? why : renew(j, p, &t, how);
    r->refusal = why ? arena_fmt(r->mem, "listener %s: %s", p->l->name, why) : NULL;
}

static void seal(struct job *j, struct kconfig_change *c)
{
    const char *salt = arena_fmt(&j->mem, "%.*s%.*s", DIGEST_NONCE, j->nonce, SLICE_ARG(c->key));
    struct slice sealed =
        ksealed_make(j->file->encoder_secret, c->value, slice_str(salt), j->check->mem);
    if (sealed.p) {
        c->value = sealed;
    } else {
        j->check->refusal = "OpenSSL cannot encrypt the value";
    }
}

static void run(struct env_job *job)
{
    struct job *j = (struct job *)job;
    bool encrypts = j->check && *j->file->encoder_secret && !j->stores_in_clear;
    for (const struct ksettings *s = j->file; s; s = s->quorum) {
        for (size_t i = 0; i < s->listeners_n; i++) {
            struct port p = {&s->listeners[i], s->is_quorum ? j->all->quorum_env : job->env,
                             env_numbered_tls(i), i == s->inter,
                             &j->all->in_force[s->is_quorum][i]};
            if (p.l->tls.is_on) {
                (j->check ? check : put_in_force)(j, &p);
            }
        }
    }
    for (int32_t i = 0; encrypts && i < j->check->changes_n && !j->check->refusal; i++) {
        struct kconfig_change *c = &j->check->changes[i];
        if (c->operation == KCONFIG_SET && c->value.p && store_key_of(c->key).is_hidden &&
            !ksealed_is(c->value)) {
            seal(j, c);
        }
    }
}

// ---- on the loop

static struct job *job_new(struct kauth *auth, struct krenewal *r)
{
    const struct kmetadata *meta = auth->meta;
    struct job *j = mem_alloc(sizeof(*j));
    *j = (struct job){.job = {.run = run, .owner = &auth->certificates},
                      .all = &auth->certificates,
                      .file = meta->config.file,
                      .check = r,
                      .stores_in_clear = krules_of(meta)->stores_in_clear};
    struct kconfig stored = kbroker_config_stored(meta, slice_str(meta->config.own_path));
    j->before = j->after = kconfig_after(stored, NULL, 0, &j->mem);
    return j;
}

static void begin(struct kauth *auth, struct job *j)
{
    auth->certificates.jobs++;
    auth->env->ops->job(auth->env, ENV_LANE_READ, &j->job);
}

// Returns why a value cannot be set, or NULL.
static const char *check_key(const struct kmetadata *meta, const struct kconfig_change *c,
                             bool is_for_all)
{
    const struct ksettings *file = meta->config.file;
    struct store_key k = store_key_of(c->key);
    if (k.key == KTLS_STORE_KEYS || c->operation == KCONFIG_DELETE) {
        return NULL;
    }
    const struct klistener *l = ktls_find_listener(file, k.listener);
    if (!l || !c->value.p || c->operation != KCONFIG_SET) {
        return l ? "it needs a value, and no other operation"
                 : "this broker has no such listener with TLS";
    }
    if (is_for_all) { // The present path changes nothing, so it is accepted.
        struct ktls t = l->tls;
        bool is_same =
            !k.is_hidden && slice_eq_str(slice_trim(c->value), *ktls_store_field(&t, k.key));
        return is_same ? NULL : "it can only be set for one broker (--entity-name)";
    }
    bool is_secret = k.is_hidden && k.key != KTLS_CHAIN && k.key != KTLS_ISSUERS && c->value.n;
    if (!is_secret || krules_of(meta)->stores_in_clear || *file->encoder_secret) {
        return NULL;
    }
    return kroles_check_secret(file);
}

bool kcertificates_check(struct kauth *auth, struct krenewal *r, struct slice path)
{
    const struct kbroker_config *config = &auth->meta->config;
    bool is_for_all = !slice_eq_str(path, config->own_path);
    struct kconfig stored = kbroker_config_stored(auth->meta, path);
    bool is_named = !r->keeps && has_store_keys(stored);
    for (int32_t i = 0; i < r->changes_n; i++) {
        struct kconfig_change *c = &r->changes[i];
        // Tools write back all stored settings, also those of a listener that is gone.
        bool is_stored = c->operation == KCONFIG_SET && c->value.n &&
                         slice_eq(c->value, kconfig_own(stored, c->key));
        const char *why = is_stored ? NULL : check_key(auth->meta, c, is_for_all);
        if (why) {
            r->refusal = arena_fmt(r->mem, "%.*s cannot be changed: %s", SLICE_ARG(c->key), why);
            return false;
        }
        is_named |= store_key_of(c->key).key != KTLS_STORE_KEYS;
        c->value = c->operation == KCONFIG_DELETE ? SLICE_NULL : c->value;
    }
    if (!is_named || is_for_all) {
        return false;
    }
    struct job *j = job_new(auth, r);
    j->after = kconfig_after(r->keeps ? j->before : (struct kconfig){0}, r->changes, r->changes_n,
                             &j->mem);
    kauth_nonce(auth, j->nonce);
    begin(auth, j);
    return true;
}

void kcertificates_on_settings(struct kauth *auth)
{
    struct kcertificates *c = &auth->certificates;
    const struct kmetadata *meta = auth->meta;
    bool had_stored = c->has_stored;
    c->has_stored = has_store_keys(kbroker_config_stored(meta, slice_str(meta->config.own_path)));
    if (had_stored || c->has_stored) {
        begin(auth, job_new(auth, NULL));
    }
}

static void follow_earlier_jobs(struct env_job *job)
{
    (void)job;
}

bool kcertificates_await(struct kauth *auth, struct krenewal *r)
{
    if (!auth->certificates.jobs) {
        return false;
    }
    struct job *j = job_new(auth, r);
    j->job.run = follow_earlier_jobs;
    begin(auth, j);
    return true;
}

bool kcertificates_on_job(struct kauth *auth, struct env_job *job)
{
    if (job->owner != &auth->certificates) {
        return false;
    }
    struct job *j = (struct job *)job;
    auth->certificates.jobs--;
    if (j->check) {
        j->check->done(j->check->owner);
    }
    arena_fini(&j->mem);
    mem_free(j);
    return true;
}
