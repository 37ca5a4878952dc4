// SPDX-License-Identifier: Apache-2.0
#include "broker/server/broker_config.h"

#include <stdio.h>

#include "broker/config/setting_rules.h"
#include "broker/server/config_entries.h"
#include "broker/server/server.h"
#include "broker/server/stored_settings.h"

#define FOLDER "brokers/"
#define OF_ALL FOLDER "<default>"

struct kbroker_config {
    const struct ksettings *file;
    struct ksettings in_force;
    struct kconfig_entries entries;
    char own_path[32];
};

bool kbroker_config_is(struct slice path)
{
    return path.n > strlen(FOLDER) && memcmp(path.p, FOLDER, strlen(FOLDER)) == 0;
}

struct slice kbroker_config_path(const struct kbroker *b, struct slice name)
{
    const char *own = b->config->own_path;
    if (!name.n) {
        return SLICE_LIT(OF_ALL);
    }
    return slice_eq_str(name, own + strlen(FOLDER)) ? slice_str(own) : SLICE_NULL;
}

static struct kconfig stored_at(const struct kbroker *b, struct slice path)
{
    const struct kentity *e = kentities_get(&b->entities, path);
    return e ? (struct kconfig){e->is->settings, e->is->settings_n} : (struct kconfig){0};
}

// ---- in force

static struct kconfig apply(struct kbroker *b, const char *path)
{
    return kstored_apply(&b->config->in_force, stored_at(b, slice_str(path)), slice_str(path),
                         &b->env->log);
}

static void put_in_force(struct kbroker *b)
{
    struct kbroker_config *c = b->config;
    kstored_copy(&c->in_force, c->file);
    struct kconfig of_all = apply(b, OF_ALL);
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

// ---- changes

// Gives a change the value that the key has after it.
static bool resolve(const struct kbroker *b, struct kconfig stored, struct kconfig_change *c,
                    struct arena *mem, struct buf *why)
{
    const struct ksetting *k = ksetting_find(c->key);
    bool edits = c->operation == KCONFIG_APPEND || c->operation == KCONFIG_SUBTRACT;
    if (c->operation == KCONFIG_DELETE) {
        c->value = SLICE_NULL;
        return true;
    }
    if (!c->value.p || (c->operation != KCONFIG_SET && !(edits && k && ksetting_is_list(k)))) {
        buf_fmt(why, "%.*s needs a value, and no other operation", SLICE_ARG(c->key));
        return false;
    }
    if (edits) {
        const struct kconfig_entry *e =
            (struct kconfig_entry *)knames_get(&b->config->entries.of_broker.by_key, c->key);
        struct slice is = kconfig_own(stored, c->key);
        c->value = kconfig_edit_list(b, is.p || !e ? is : e->value, c, mem);
    }
    return true;
}

// Tools write back all that is stored, so a value that stays is not checked.
static bool check_keys(const struct kbroker *b, struct kconfig stored,
                       struct kconfig_change *changes, int32_t n, struct arena *mem,
                       struct buf *why)
{
    for (struct kconfig_change *c = changes; c < changes + n; c++) {
        buf_clear(why);
        if (!resolve(b, stored, c, mem, why)) {
            return false;
        }
        if (c->value.p && !slice_eq(c->value, kconfig_own(stored, c->key)) &&
            !kstored_check(b->config->file, (struct kcluster_setting){c->key, c->value}, why)) {
            return false;
        }
    }
    buf_clear(why);
    return true;
}

static bool check_whole(const struct kbroker *b, struct slice path, struct kconfig result,
                        struct buf *why)
{
    struct kconfig before[] = {stored_at(b, SLICE_LIT(OF_ALL)),
                               stored_at(b, slice_str(b->config->own_path))};
    struct kconfig after[] = {before[0], before[1]};
    after[!slice_eq_str(path, OF_ALL)] = result;
    return kconfig_check_size(result, why) &&
           kstored_check_rules(b->config->file, before, after, why);
}

static void ask(struct kbroker *b, struct kadmin *a, struct kadmin_item *i, struct kconfig dropped,
                const struct kconfig_change *changes, int32_t n)
{
    int32_t all_n = 0;
    struct kentity_change *all =
        arena_alloc(a->mem, (size_t)(dropped.own_n + n + 1) * sizeof(*all));
    for (int32_t k = 0; k < n; k++) {
        all[all_n++] = (struct kentity_change){changes[k].key, changes[k].value};
    }
    for (int32_t k = 0; k < dropped.own_n; k++) {
        if (!kconfig_is_changed(changes, n, dropped.own[k].key)) {
            all[all_n++] = (struct kentity_change){dropped.own[k].key, SLICE_NULL};
        }
    }
    kentity_ask(b, i, i->name, all, all_n);
}

void kbroker_config_alter(struct kbroker *b, struct kadmin *a, struct kadmin_item *i,
                          struct kconfig_change *changes, int32_t n, bool keep, bool only_check)
{
    struct arena *mem = a->mem;
    struct kconfig stored = stored_at(b, i->name), none = {0};
    struct buf why = {0};
    if (!check_keys(b, stored, changes, n, mem, &why) ||
        !check_whole(b, i->name, kconfig_after(keep ? stored : none, changes, n, mem), &why)) {
        kadmin_refuse(a, i, KERR_INVALID_REQUEST, "%.*s", SLICE_ARG(buf_slice(&why)));
    } else if (only_check) {
        i->done = true;
    } else {
        ask(b, a, i, keep ? none : stored, changes, n);
    }
    buf_fini(&why);
}
