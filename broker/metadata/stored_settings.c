// SPDX-License-Identifier: Apache-2.0
#include "broker/metadata/stored_settings.h"

#include "broker/config/listeners.h"
#include "broker/config/setting_rules.h"
#include "broker/config/tls.h"
#include "broker/config/topic_policy.h"
#include "broker/limits.h"

enum { WARNINGS_PER_MINUTE = 50 };

enum verdict {
    IN_FORCE,
    HARMLESS, // it has no effect, but may be stored
    REFUSED
};

void kstored_copy(struct ksettings *to, const struct ksettings *from)
{
    *to = *from;
    to->mem = (struct arena){0};
}

// ---- one key

static enum verdict explain(enum verdict v, struct buf *why, const char *reason)
{
    buf_fmt(why, "%s", reason);
    return v;
}

// broker/auth/certificates.c checks these keys, and puts them in force.
static bool is_of_stores(const struct ksetting *k)
{
    return ktls_store_key_of(k) != KTLS_STORE_KEYS || strcmp(k->key, "ssl.keystore.type") == 0 ||
           strcmp(k->key, "ssl.truststore.type") == 0;
}

// The messages show no value, which may be a password.
static enum verdict apply_key(struct ksettings *s, struct kcluster_setting x, struct buf *why)
{
    struct slice name;
    const struct ksetting *k = ksetting_find_any(x.key, &name);
    struct klistener *l = name.p ? klisteners_find(s, name) : NULL;
    if (!ksettings_knows(s, k)) {
        return explain(HARMLESS, why, "Kafka has no such key");
    }
    struct ksetting row = ksettings_row(s, k);
    k = &row;
    if (is_of_stores(k) && !name.p) {
        return explain(REFUSED, why, "it needs listener.name.NAME. before it");
    }
    if (is_of_stores(k)) {
        return ktls_find_listener(s, name)
                   ? IN_FORCE
                   : explain(REFUSED, why, "this broker has no such listener with TLS");
    }
    bool is_ignored = k->flags & KSETTING_IGNORED;
    if (!(k->flags & KSETTING_LIVE) || (name.p && !is_ignored && !klistener_has_limit(k))) {
        return explain(REFUSED, why, "it can only be set in server.properties");
    }
    if (!ksetting_accepts(k, x.value)) {
        buf_fmt(why, "it must be ");
        ksetting_fmt_allowed(k, why);
        return REFUSED;
    }
    if (!kpolicy_check_value(k, x.value, why)) {
        return REFUSED;
    }
    if (is_ignored) {
        // Tools copy the keys of topics from one cluster to another, so these are never refused.
        bool is_missed = k->flags & KSETTING_MISSED && !ksetting_is_default(k, x.value);
        return explain(is_missed && !k->topic_key ? REFUSED : HARMLESS, why, k->help);
    }
    if (name.p && !l) {
        return explain(HARMLESS, why, "this broker has no such listener");
    }
    bool is_read = l ? klistener_set_limit(l, k, x.value) : ksetting_read(k, x.value, s, &s->mem);
    must(is_read);
    return IN_FORCE;
}

bool kstored_check(const struct ksettings *file, struct kcluster_setting x, struct buf *why)
{
    struct ksettings scratch;
    kstored_copy(&scratch, file);
    buf_fmt(why, "Cannot update these configs dynamically: [%.*s]: ", SLICE_ARG(x.key));
    bool good = apply_key(&scratch, x, why) != REFUSED;
    arena_fini(&scratch.mem);
    return good;
}

static bool has_word(struct slice list, struct slice word)
{
    bool has = !word.n;
    while (list.n && !has) {
        has = slice_eq(ksetting_next_word(&list, ','), word);
    }
    return has;
}

// Kafka: ConfigurationControlManager.isCordonedLogDirsInvalid.
bool kstored_check_for_other(const struct ksettings *file, struct kcluster_setting x,
                             struct slice before, struct buf *why)
{
    struct slice listener;
    const struct ksetting *k = ksetting_find_any(x.key, &listener);
    bool needs_broker = k && is_of_stores(k);
    if (slice_eq_str(x.key, "cordoned.log.dirs")) {
        size_t words = 0;
        for (struct slice rest = x.value; rest.n && !needs_broker;) {
            needs_broker =
                ++words > KLIMIT_CHANGES || !has_word(before, ksetting_next_word(&rest, ','));
        }
    }
    if (needs_broker) {
        buf_fmt(why,
                "only the broker itself can check a new value of %.*s; a controller can remove it",
                SLICE_ARG(x.key));
    }
    return !needs_broker && kstored_check(file, x, why);
}

// ---- what is stored

// The same as apply_key(), but a value that violates a fatal rule is left out.
static enum verdict apply_key_if_safe(struct ksettings *s, struct kcluster_setting x,
                                      struct buf *why)
{
    struct ksettings before = *s;
    struct kviolation found[KVIOLATIONS_MAX];
    enum verdict v = apply_key(s, x, why);
    if (v == IN_FORCE && ksettings_violations(s, found) && found[0].is_fatal) {
        before.mem = s->mem;
        *s = before;
        return explain(REFUSED, why, found[0].text);
    }
    return v;
}

struct kconfig kstored_apply(struct ksettings *s, struct kconfig stored, struct slice path,
                             const struct logger *log)
{
    struct kcluster_setting *listed =
        arena_alloc(&s->mem, (size_t)(stored.own_n + 1) * sizeof(*listed));
    struct kconfig result = {listed, 0};
    struct buf why = {0};
    // A value may be safe only together with one that follows it, so all are tried twice.
    for (int32_t i = 0; i < stored.own_n; i++) {
        apply_key_if_safe(s, stored.own[i], &why);
    }
    for (int32_t i = 0; i < stored.own_n; i++) {
        struct kcluster_setting x = stored.own[i];
        buf_clear(&why);
        enum verdict v = apply_key_if_safe(s, x, &why);
        if (v != IN_FORCE) {
            log_some(log, LOG_WARN, WARNINGS_PER_MINUTE, 0,
                     "%.*s: the stored key %.*s has no effect: %.*s", SLICE_ARG(path),
                     SLICE_ARG(x.key), SLICE_ARG(buf_slice(&why)));
        }
        const struct ksetting *k = ksetting_find(x.key);
        bool is_contradicted = v == REFUSED && k && !(k->flags & KSETTING_IGNORED);
        if (!is_contradicted) {
            listed[result.own_n++] =
                (struct kcluster_setting){arena_copy(&s->mem, x.key), arena_copy(&s->mem, x.value)};
        }
    }
    buf_fini(&why);
    return result;
}

// ---- rules between keys

static size_t find_violations(const struct ksettings *file, const struct kconfig *lists, size_t n,
                              struct kviolation found[KVIOLATIONS_MAX])
{
    struct ksettings s;
    struct buf ignored = {0};
    kstored_copy(&s, file);
    for (const struct kconfig *list = lists; list < lists + n; list++) {
        for (int32_t i = 0; i < list->own_n; i++) {
            apply_key(&s, list->own[i], &ignored);
        }
    }
    size_t found_n = ksettings_violations(&s, found);
    buf_fini(&ignored);
    arena_fini(&s.mem);
    return found_n;
}

bool kstored_check_rules(const struct ksettings *file, const struct kconfig before[2],
                         const struct kconfig after[2], struct buf *why)
{
    // The list for all brokers must also be valid alone, because each broker has its own list.
    for (size_t n = 1; n <= 2; n++) {
        struct kviolation old[KVIOLATIONS_MAX], now[KVIOLATIONS_MAX];
        size_t old_n = find_violations(file, before, n, old);
        size_t now_n = find_violations(file, after, n, now);
        for (size_t i = 0; i < now_n; i++) {
            size_t k = 0;
            while (k < old_n && old[k].text != now[i].text) {
                k++;
            }
            if (k == old_n) {
                buf_fmt(why, "%s: %s", now[i].key, now[i].text);
                return false;
            }
        }
    }
    return true;
}
