// SPDX-License-Identifier: Apache-2.0
#include "broker/outbound/bucket/credentials.h"

#include <stdio.h>

enum {
    AHEAD_MS = 10 * 60 * 1000, // before the end of the keys
    REREAD_MS = 10 * 1000,     // for keys without an end, whose file may change
    RETRY_MS = 10 * 1000,      // while the old keys serve after a failure, or after their end
    PAUSE_MS = 1000            // between any two renewals
};

void ks3_credentials_init(struct ks3_credentials *k, const struct kremote_settings *set,
                          struct arena *mem)
{
    *k = (struct ks3_credentials){.due = {INT64_MIN}};
    pthread_mutex_init(&k->renewal, NULL);
    pthread_mutex_init(&k->lock, NULL);
    k->is_fixed = *set->key_id || (set->provider == KREMOTE_ANONYMOUS && !*set->credentials_file);
    kaws_providers_init(&k->providers, set, mem);
    if (*set->key_id && !kaws_keys_set(&k->keys, slice_str(set->key_id), slice_str(set->secret_key),
                                       slice_str(set->token))) {
        k->err = ERR_DENIED;
    }
}

void ks3_credentials_fini(struct ks3_credentials *k)
{
    pthread_mutex_destroy(&k->renewal);
    pthread_mutex_destroy(&k->lock);
}

static bool are_valid(const struct ks3_credentials *k, struct wall now)
{
    return k->has_keys && (!k->keys.ends.ms || now.ms < k->keys.ends.ms);
}

static int64_t next_renewal_ms(const struct ks3_credentials *k, struct wall now)
{
    if (!are_valid(k, now)) {
        return k->has_keys ? RETRY_MS : PAUSE_MS;
    }
    if (!k->keys.ends.ms) {
        return REREAD_MS;
    }
    int64_t left_ms = k->keys.ends.ms - now.ms, ms = left_ms / 2;
    if (k->err) {
        ms = ms < RETRY_MS ? ms : RETRY_MS;
    } else if (left_ms - AHEAD_MS > ms) {
        ms = left_ms - AHEAD_MS;
    }
    return ms < PAUSE_MS ? PAUSE_MS : ms > INT32_MAX ? INT32_MAX : ms;
}

static void renew(struct ks3_credentials *k, struct kbucket_call *c)
{
    struct kaws_keys fresh;
    struct buf why = {0};
    enum err e = kaws_providers_ask(&k->providers, c->bucket->env, &c->is_cancelled, &fresh, &why);
    struct wall now = kbucket_wall(c);
    pthread_mutex_lock(&k->lock);
    bool is_news = e && !k->err && k->has_keys && !c->is_cancelled;
    if (!e) {
        k->keys = fresh;
        k->has_keys = true;
    }
    k->err = e;
    snprintf(k->why, sizeof(k->why), "%.*s", SLICE_ARG(buf_slice(&why)));
    k->tried = kbucket_now(c);
    k->due = mono_add_ms(k->tried, next_renewal_ms(k, now));
    pthread_mutex_unlock(&k->lock);
    if (is_news) {
        log_warn(&c->bucket->env->log,
                 "cannot renew the credentials for %s, so the old ones stay in use: %.*s",
                 c->bucket->name, SLICE_ARG(buf_slice(&why)));
    }
    buf_fini(&why);
}

static bool is_due(struct ks3_credentials *k, const struct kbucket_call *c, bool *has_valid_keys)
{
    pthread_mutex_lock(&k->lock);
    *has_valid_keys = are_valid(k, kbucket_wall(c));
    bool is_so = kbucket_now(c).ns >= k->due.ns;
    pthread_mutex_unlock(&k->lock);
    return is_so;
}

static void renew_if_due(struct ks3_credentials *k, struct kbucket_call *c, bool must_wait)
{
    bool has_valid_keys;
    if (!is_due(k, c, &has_valid_keys)) {
        return;
    }
    if (must_wait || !has_valid_keys) {
        pthread_mutex_lock(&k->renewal);
    } else if (pthread_mutex_trylock(&k->renewal)) {
        return;
    }
    if (is_due(k, c, &has_valid_keys)) {
        renew(k, c);
    }
    pthread_mutex_unlock(&k->renewal);
}

enum err ks3_credentials_get(struct ks3_credentials *k, struct kbucket_call *c,
                             struct kaws_keys *keys)
{
    if (k->is_fixed) {
        *keys = k->keys;
        return k->err ? kbucket_fail(c, k->err, "the keys in the settings are malformed") : ERR_OK;
    }
    renew_if_due(k, c, false);
    pthread_mutex_lock(&k->lock);
    *keys = k->keys;
    enum err e = k->has_keys ? ERR_OK : k->err;
    if (e) {
        kbucket_fail(c, e, "%s", k->why);
    }
    pthread_mutex_unlock(&k->lock);
    return e;
}

static bool are_equal(const struct kaws_keys *a, const struct kaws_keys *b)
{
    return strcmp(a->id, b->id) == 0 && strcmp(a->secret, b->secret) == 0 &&
           strcmp(a->token, b->token) == 0;
}

bool ks3_credentials_replace(struct ks3_credentials *k, struct kbucket_call *c,
                             struct kaws_keys *keys)
{
    if (k->is_fixed) {
        return false;
    }
    pthread_mutex_lock(&k->lock);
    if (are_equal(keys, &k->keys)) {
        k->due = mono_add_ms(k->tried, PAUSE_MS);
    }
    pthread_mutex_unlock(&k->lock);
    renew_if_due(k, c, true);
    pthread_mutex_lock(&k->lock);
    bool are_new = !are_equal(keys, &k->keys);
    *keys = k->keys;
    if (!are_new && k->err) {
        kbucket_fail(c, k->err, "%s, and %s", c->why, k->why);
    }
    pthread_mutex_unlock(&k->lock);
    return are_new;
}
