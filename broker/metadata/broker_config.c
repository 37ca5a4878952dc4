// SPDX-License-Identifier: Apache-2.0
#include "broker/metadata/broker_config.h"

#include <stdio.h>

#include "broker/base/common.h"
#include "broker/base/findings.h"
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
            valid[n++] = (struct kcluster_setting){name, arena_copy(&s->mem, value)};
        }
    }
    return (struct kconfig){valid, n};
}

static void put_in_force(struct kmetadata *meta)
{
    struct kbroker_config *c = &meta->config;
    kstored_copy(&c->in_force, c->file);
    struct kconfig common = apply_common(meta);
    struct kconfig of_all = apply(meta, KBROKER_CONFIG_OF_ALL);
    struct kconfig own = apply(meta, c->own_path);
    ksettings_bound_times(&c->in_force);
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

bool kbroker_config_on_entity(struct kmetadata *meta, struct slice path)
{
    bool is_broker = (path.n > strlen(FOLDER) && slice_has_prefix(path, SLICE_LIT(FOLDER))) ||
                     slice_eq_str(path, KCOMMON_ENTITY);
    if (is_broker) {
        kbroker_config_fini(meta);
        put_in_force(meta);
    }
    return is_broker;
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
}
