// SPDX-License-Identifier: Apache-2.0
#include "broker/server/broker_config.h"

#include <stdio.h>

#include "broker/config/setting_rules.h"
#include "broker/server/config_entries.h"
#include "broker/server/server.h"
#include "broker/server/stored_settings.h"

#define FOLDER "brokers/"

bool kbroker_config_is(struct slice path)
{
    return path.n > strlen(FOLDER) && memcmp(path.p, FOLDER, strlen(FOLDER)) == 0;
}

struct slice kbroker_config_path(const struct kbroker *b, struct slice name)
{
    const char *own = b->config->own_path;
    if (!name.n) {
        return SLICE_LIT(KBROKER_CONFIG_OF_ALL);
    }
    return slice_eq_str(name, own + strlen(FOLDER)) ? slice_str(own) : SLICE_NULL;
}

struct kconfig kbroker_config_stored(const struct kbroker *b, struct slice path)
{
    const struct kentity *e = kentities_get(&b->entities, path);
    return e ? (struct kconfig){e->is->settings, e->is->settings_n} : (struct kconfig){0};
}

// ---- in force

static struct kconfig apply(struct kbroker *b, const char *path)
{
    return kstored_apply(&b->config->in_force, kbroker_config_stored(b, slice_str(path)),
                         slice_str(path), &b->env->log);
}

static void put_in_force(struct kbroker *b)
{
    struct kbroker_config *c = b->config;
    kstored_copy(&c->in_force, c->file);
    struct kconfig of_all = apply(b, KBROKER_CONFIG_OF_ALL);
    struct kconfig own = apply(b, c->own_path);
    ksettings_bound_times(&c->in_force);
    kconfig_entries_init(&c->entries, b->set, own, of_all, b->env->seed);
}

static void forget(struct kbroker_config *c)
{
    kconfig_entries_fini(&c->entries);
    arena_fini(&c->in_force.mem);
}

void kbroker_config_init(struct kbroker *b)
{
    b->config = mem_zalloc(sizeof(*b->config));
    b->config->file = b->set;
    b->set = &b->config->in_force;
    snprintf(b->config->own_path, sizeof(b->config->own_path), FOLDER "%d", b->self.id);
    put_in_force(b);
}

void kbroker_config_fini(struct kbroker *b)
{
    forget(b->config);
    mem_free(b->config);
}

void kbroker_config_on_news(struct kbroker *b)
{
    forget(b->config);
    put_in_force(b);
}

const struct kconfig_entries *kbroker_config_entries(const struct kbroker *b)
{
    return &b->config->entries;
}
