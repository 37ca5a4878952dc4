// SPDX-License-Identifier: Apache-2.0
//
// The part of AlterConfigs and IncrementalAlterConfigs that is about brokers.
//
// A change is refused if the key cannot be changed here or if Kafka would refuse the value. A key
// that is harmless to ignore is stored, because brokers of Kafka in the cluster may use it.
#include "broker/admin/pending.h"
#include "broker/api/handlers.h"
#include "broker/metadata/metadata.h"
#include "broker/metadata/stored_settings.h"

// Gives a change the value that the key has after it.
static bool resolve(const struct khandlers *h, struct kconfig stored, struct kconfig_change *c,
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
            (struct kconfig_entry *)knames_get(&h->meta->config.entries.of_broker.by_key, c->key);
        struct slice is = kconfig_own(stored, c->key);
        c->value = kconfig_edit_list(h->meta, is.p || !e ? is : e->value, c, mem);
    }
    return true;
}

// Tools write back all that is stored, so a value that stays is not checked.
static bool check_keys(const struct khandlers *h, struct kconfig stored,
                       struct kconfig_change *changes, int32_t n, struct arena *mem,
                       struct buf *why)
{
    for (struct kconfig_change *c = changes; c < changes + n; c++) {
        buf_clear(why);
        if (!resolve(h, stored, c, mem, why)) {
            return false;
        }
        if (c->value.p && !slice_eq(c->value, kconfig_own(stored, c->key)) &&
            !kstored_check(h->meta->config.file, (struct kcluster_setting){c->key, c->value},
                           why)) {
            return false;
        }
    }
    buf_clear(why);
    return true;
}

static bool check_whole(const struct khandlers *h, struct slice path, struct kconfig result,
                        struct buf *why)
{
    struct kconfig before[] = {kbroker_config_stored(h->meta, SLICE_LIT(KBROKER_CONFIG_OF_ALL)),
                               kbroker_config_stored(h->meta, slice_str(h->meta->config.own_path))};
    struct kconfig after[] = {before[0], before[1]};
    after[!slice_eq_str(path, KBROKER_CONFIG_OF_ALL)] = result;
    return kconfig_check_size(result, why) &&
           kstored_check_rules(h->meta->config.file, before, after, why);
}

static void ask(struct kpending *a, struct kpending_item *i, struct kconfig dropped,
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
    kpending_alter_entity(i, i->name, all, all_n);
}

void kbroker_config_alter(struct khandlers *h, struct kpending *a, struct kpending_item *i,
                          struct kconfig_change *changes, int32_t n, bool keep, bool only_check)
{
    struct arena *mem = a->mem;
    struct kconfig stored = kbroker_config_stored(h->meta, i->name), none = {0};
    struct buf why = {0};
    if (!check_keys(h, stored, changes, n, mem, &why) ||
        !check_whole(h, i->name, kconfig_after(keep ? stored : none, changes, n, mem), &why)) {
        kpending_refuse(a, i, KERR_INVALID_REQUEST, "%.*s", SLICE_ARG(buf_slice(&why)));
    } else if (only_check) {
        i->done = true;
    } else {
        ask(a, i, keep ? none : stored, changes, n);
    }
    buf_fini(&why);
}
