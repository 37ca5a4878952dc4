// SPDX-License-Identifier: Apache-2.0
#include "broker/metadata/broker_config.h"

#include <stdio.h>

#include "broker/base/findings.h"
#include "broker/config/roles.h"
#include "broker/config/setting_rules.h"
#include "broker/metadata/metadata.h"
#include "broker/metadata/stored_settings.h"

#define FOLDER "brokers/"

struct slice kbroker_config_path(const struct kmetadata *meta, struct slice name)
{
    const char *own = meta->config.own_path;
    if (!name.n) {
        return SLICE_LIT(KBROKER_CONFIG_OF_ALL);
    }
    return slice_eq_str(name, own + strlen(FOLDER)) ? slice_str(own) : SLICE_NULL;
}

struct kconfig kbroker_config_stored(const struct kmetadata *meta, struct slice path)
{
    const struct kentity *e = kentities_get(&meta->entities, path);
    return e ? (struct kconfig){e->image->settings, e->image->settings_n} : (struct kconfig){0};
}

// ---- in force

static struct kconfig apply(struct kmetadata *meta, const char *path)
{
    return kstored_apply(&meta->config.in_force, kbroker_config_stored(meta, slice_str(path)),
                         slice_str(path), &meta->env->log);
}

// The common settings take the place of the file's. Returns the valid ones.
static struct kconfig apply_common(struct kmetadata *meta)
{
    struct ksettings *s = &meta->config.in_force;
    struct kconfig all = kbroker_config_stored(meta, SLICE_LIT(KCOMMON_ENTITY));
    struct kcluster_setting *valid = arena_alloc(&s->mem, KCOMMON_KEYS * sizeof(*valid));
    int32_t n = 0;
    for (enum kcommon_key key = 0; key < KCOMMON_KEYS; key++) {
        struct slice name = slice_str(kcommon_name(key)), value = kconfig_own(all, name);
        if (value.p && ksetting_read(ksetting_find(name), value, s, &s->mem)) {
            valid[n++] = (struct kcluster_setting){name, value.n ? arena_copy(&s->mem, value)
                                                                 : SLICE_LIT("")};
        }
    }
    return (struct kconfig){valid, n};
}

static void put_in_force(struct kmetadata *meta)
{
    struct kbroker_config *c = &meta->config;
    kstored_copy(&c->in_force, c->file);
    if (kroles_keep_defaults_3(c->file, meta->features.metadata_version)) {
        ksettings_keep_defaults_3(&c->in_force);
    }
    struct kconfig common = apply_common(meta);
    struct kconfig of_all = apply(meta, KBROKER_CONFIG_OF_ALL);
    c->of_cluster = kroles_common(&c->in_force);
    struct kconfig own = apply(meta, c->own_path);
    ksettings_bound_times(&c->in_force);
    kpolicy_init(&c->policy, &c->in_force, &c->in_force.mem);
    kconfig_entries_init(&c->entries, meta->set, own, of_all, common, meta->env->seed);
}

void kbroker_config_init(struct kmetadata *meta, const struct ksettings *file)
{
    meta->config.file = file;
    meta->set = &meta->config.in_force;
    snprintf(meta->config.own_path, sizeof(meta->config.own_path), FOLDER "%d", meta->self.id);
    put_in_force(meta);
}

void kbroker_config_fini(struct kmetadata *meta)
{
    kconfig_entries_fini(&meta->config.entries);
    arena_fini(&meta->config.in_force.mem);
}

// The files of other nodes change these values, so this node's log must tell.
static void log_retention(const struct kmetadata *meta, const struct kcommon_file *before)
{
    struct kcommon_file now = kroles_common(meta->set);
    for (enum kcommon_key key = 0; key < KCOMMON_KEYS; key++) {
        bool falls = kcommon_keeps_less(key, now.values[key], before->values[key]);
        if (!falls && !kcommon_keeps_less(key, before->values[key], now.values[key])) {
            continue;
        }
        struct buf text = {0};
        buf_fmt(&text, "%s changes from '", kcommon_name(key));
        kcommon_fmt_value(&text, key, before->values[key]);
        buf_fmt(&text, "' to '");
        kcommon_fmt_value(&text, key, now.values[key]);
        log_warn(&meta->env->log, "%.*s', because %s", SLICE_ARG(buf_slice(&text)),
                 falls ? "no broker's file keeps more any longer; topics without a value of their "
                         "own lose their older records"
                       : "the file of another broker keeps more records");
        buf_fini(&text);
    }
}

bool kbroker_config_on_entity(struct kmetadata *meta, struct slice path)
{
    bool is_broker = (path.n > strlen(FOLDER) && slice_has_prefix(path, SLICE_LIT(FOLDER))) ||
                     slice_eq_str(path, KCOMMON_ENTITY);
    if (is_broker) {
        struct kcommon_file before = kroles_common(meta->set);
        kbroker_config_fini(meta);
        put_in_force(meta);
        if (slice_eq_str(path, KCOMMON_ENTITY)) {
            log_retention(meta, &before);
        }
    }
    return is_broker;
}

bool kbroker_config_on_features(struct kmetadata *meta)
{
    bool kept = meta->set->keeps_defaults_3;
    if (kroles_keep_defaults_3(meta->config.file, meta->features.metadata_version) == kept) {
        return false;
    }
    kbroker_config_fini(meta);
    put_in_force(meta);
    log_info(&meta->env->log, "the defaults of Kafka %s count, because metadata.version is %s",
             kept ? "4" : "3.9", kept ? "4.0 or higher" : "below 4.0");
    return true;
}

const struct kconfig_entries *kbroker_config_entries(const struct kmetadata *meta)
{
    return &meta->config.entries;
}

void kbroker_config_find(const struct kmetadata *meta, struct kfindings *to)
{
    struct kconfig all = kbroker_config_stored(meta, SLICE_LIT(KCOMMON_ENTITY));
    for (int32_t i = 0; i < all.own_n; i++) {
        if (slice_eq_str(all.own[i].key, KCOMMON_CONFLICT)) {
            kfindings_add(to, "files_disagree", KFINDING_NOTICE, "%.*s",
                          SLICE_ARG(all.own[i].value));
        }
    }
    const int64_t *usual = meta->config.of_cluster.values;
    struct kcommon_file own = kroles_common(meta->set);
    for (enum kcommon_key key = 0; key < KCOMMON_KEYS; key++) {
        bool is_less = kcommon_keeps_less(key, own.values[key], usual[key]);
        if (is_less || kcommon_keeps_less(key, usual[key], own.values[key])) {
            kfindings_add(to, "files_disagree", KFINDING_NOTICE,
                          "broker %d has a %s of its own, which keeps %s records than the "
                          "cluster's default; a partition loses them when %s leads it",
                          meta->self.id, kcommon_name(key), is_less ? "fewer" : "more",
                          is_less ? "this broker" : "a broker without that value");
        }
    }
}
