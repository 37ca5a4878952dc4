// SPDX-License-Identifier: Apache-2.0
#include "broker/metadata/topic_config.h"

#include "broker/config/roles.h"
#include "broker/config/setting_rules.h"
#include "broker/metadata/metadata.h"
#include "broker/metadata/tier_rules.h"

struct slice kconfig_own(struct kconfig c, struct slice key)
{
    for (int32_t i = 0; i < c.own_n; i++) {
        if (slice_eq(c.own[i].key, key)) {
            return c.own[i].value;
        }
    }
    return SLICE_NULL;
}

struct slice kconfig_broker_value(const struct kmetadata *meta, const struct ksetting *k,
                                  struct arena *a, int8_t *source)
{
    const struct kconfig_entry *e = &meta->config.entries.of_topic[k - ktopic_settings];
    *source = e->source;
    return arena_copy(a, e->value);
}

struct slice kconfig_value(const struct kmetadata *meta, struct kconfig c, const struct ksetting *k,
                           struct arena *a, int8_t *source)
{
    struct slice own = kconfig_own(c, slice_str(k->topic_key));
    if (own.p && ksetting_accepts(k, own)) { // another program may have stored a wrong value
        *source = KCONFIG_TOPIC;
        return ksetting_spell(k, own, a);
    }
    return kconfig_broker_value(meta, k, a, source);
}

// ---- changes

bool kconfig_is_changed(const struct kconfig_change *changes, int32_t n, struct slice key)
{
    for (int32_t i = 0; i < n; i++) {
        if (key.p && slice_eq(changes[i].key, key)) {
            return true;
        }
    }
    return false;
}

struct kconfig kconfig_after(struct kconfig before, const struct kconfig_change *changes, int32_t n,
                             struct arena *a)
{
    struct kcluster_setting *all = arena_alloc(a, (size_t)(before.own_n + n + 1) * sizeof(*all));
    int32_t all_n = 0;
    for (int32_t i = 0; i < before.own_n; i++) {
        if (!kconfig_is_changed(changes, n, before.own[i].key)) {
            all[all_n++] = before.own[i];
        }
    }
    for (int32_t i = 0; i < n; i++) {
        if (changes[i].value.p) {
            all[all_n++] = (struct kcluster_setting){changes[i].key, changes[i].value};
        }
    }
    for (int32_t i = 0; i < all_n; i++) {
        all[i] = (struct kcluster_setting){arena_copy(a, all[i].key), arena_copy(a, all[i].value)};
    }
    return (struct kconfig){all, all_n};
}

// Adds the words of a list that are not in `seen` to it, and to the list `to`.
static void add_new_words(struct slice list, struct knames *seen, struct arena *mem, struct buf *to)
{
    while (list.n) {
        struct slice word = ksetting_next_word(&list, ',');
        if (word.n && !knames_get(seen, word)) {
            struct kname *x = arena_zalloc(mem, sizeof(*x));
            x->name = word;
            knames_put(seen, x);
            buf_put(to, ",", to->n > 0);
            buf_put_slice(to, word);
        }
    }
}

struct slice kconfig_edit_list(const struct kmetadata *meta, struct slice list,
                               const struct kconfig_change *c, struct arena *a)
{
    struct arena mem = {0};
    struct buf to = {0};
    struct knames seen;
    knames_init(&seen, meta->env->seed);
    bool appends = c->operation == KCONFIG_APPEND;
    add_new_words(appends ? list : c->value, &seen, &mem, &to);
    if (!appends) {
        buf_clear(&to); // the subtracted words have now been seen
    }
    add_new_words(appends ? c->value : list, &seen, &mem, &to);
    struct slice edited = arena_copy(a, buf_slice(&to));
    knames_fini(&seen);
    buf_fini(&to);
    arena_fini(&mem);
    return edited;
}

// ---- checks

bool kconfig_check(const struct kmetadata *meta, struct slice key, struct slice value,
                   struct buf *why)
{
    const struct ksetting *k = ktopic_setting_find(key);
    struct ktopic_conf scratch;
    if (!ksettings_knows(meta->set, k)) {
        buf_fmt(why, "Unknown topic config name: %.*s", SLICE_ARG(key));
        return false;
    }
    return ktopic_conf_set(&scratch, k, value, why);
}

bool kconfig_check_size(struct kconfig c, struct buf *why)
{
    size_t bytes = 0;
    for (int32_t i = 0; i < c.own_n; i++) {
        bytes += c.own[i].key.n + c.own[i].value.n;
    }
    if (c.own_n > KLIMIT_CHANGES || bytes > KLIMIT_SETTINGS_BYTES) {
        buf_fmt(why, "the settings of one resource may have at most %d keys and %d bytes",
                KLIMIT_CHANGES, KLIMIT_SETTINGS_BYTES);
        return false;
    }
    return true;
}

bool kconfig_check_all(const struct kmetadata *meta, struct slice topic, struct kconfig c,
                       struct buf *why)
{
    const struct ktopic *t = ktopics_get(&meta->topics, topic);
    struct ktopic_conf conf = meta->set->topic;
    for (int32_t i = 0; i < c.own_n; i++) {
        const struct ksetting *k = ktopic_setting_find(c.own[i].key);
        if (k) {
            ksetting_read(k, c.own[i].value, &conf, NULL);
        }
    }
    const struct ktopic_conf *old = t ? &t->conf : &meta->set->topic;
    bool stays = conf.min_compaction_lag_ms == old->min_compaction_lag_ms &&
                 conf.max_compaction_lag_ms == old->max_compaction_lag_ms;
    if (!stays && conf.min_compaction_lag_ms > conf.max_compaction_lag_ms) {
        buf_fmt(why, "min.compaction.lag.ms=%lld must not exceed max.compaction.lag.ms=%lld",
                (long long)conf.min_compaction_lag_ms, (long long)conf.max_compaction_lag_ms);
        return false;
    }
    if (!kroles_allow_segment_bytes(meta->set, conf.segment_bytes) &&
        conf.segment_bytes != old->segment_bytes &&
        conf.segment_bytes != meta->set->topic.segment_bytes) {
        buf_fmt(why,
                "Invalid value %lld for configuration segment.bytes: Value must be at least %d",
                (long long)conf.segment_bytes, KSEGMENT_BYTES_MIN);
        return false;
    }
    struct kconfig before = {t ? t->image->settings : NULL, t ? t->image->settings_n : 0};
    return ktier_rules_check_own(meta->set, topic, before, c, why) &&
           ktier_rules_check(meta->set, topic, t ? old : NULL, &conf, why) &&
           kconfig_check_size(c, why);
}

void kconfig_warn(const struct kmetadata *meta, struct slice topic, struct kconfig c)
{
    enum { PER_KEY_AND_MINUTE = 5 };
    for (int32_t i = 0; i < c.own_n; i++) {
        const struct ksetting *k = ktopic_setting_find(c.own[i].key);
        if (!k || (k->flags & KSETTING_IGNORED && !ksetting_is_default(k, c.own[i].value))) {
            log_some(&meta->env->log, LOG_WARN, PER_KEY_AND_MINUTE,
                     k ? (uint64_t)(k - ktopic_settings) + 1 : 0,
                     "topic %.*s: %.*s has no effect: %s", SLICE_ARG(topic),
                     SLICE_ARG(c.own[i].key), k ? k->help : "Kafka has no such key");
        }
    }
}
