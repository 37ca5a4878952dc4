// SPDX-License-Identifier: Apache-2.0
#include "broker/coordination/group/common/catalog.h"

#include <stdlib.h>

#include "base/hash.h"
#include "base/mem.h"
#include "base/must.h"
#include "broker/base/text.h"

void kcatalog_init(struct kcatalog *all, uint64_t seed)
{
    *all = (struct kcatalog){.changes = 1};
    knames_init(&all->names, seed);
    knames_init(&all->ids, seed);
}

static void free_topic(struct kcatalog_topic *t)
{
    must(!t->holds);
    ktext_drop(&t->name.name);
    mem_free(t);
}

void kcatalog_fini(struct kcatalog *all)
{
    size_t at = 0;
    for (struct kname *x; (x = knames_next(&all->names, &at));) {
        free_topic((struct kcatalog_topic *)x);
    }
    knames_fini(&all->names);
    knames_fini(&all->ids);
    mem_free(all->entries);
}

struct kcatalog_topic *kcatalog_get(const struct kcatalog *all, struct slice name)
{
    return (struct kcatalog_topic *)knames_get(&all->names, name);
}

struct kcatalog_topic *kcatalog_get_id(const struct kcatalog *all, const struct kmsg_uuid *id)
{
    uint8_t *x = (uint8_t *)knames_get(&all->ids, slice_of(id, sizeof(*id)));
    return x ? (void *)(x - offsetof(struct kcatalog_topic, by_id)) : NULL;
}

size_t kcatalog_after(const struct kcatalog *all, uint64_t serial)
{
    size_t low = 0, high = all->entries_n;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (all->entries[middle].serial <= serial) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

struct kcatalog_topic *kcatalog_hold(struct kcatalog *all, struct slice name)
{
    struct kcatalog_topic *t = kcatalog_get(all, name);
    if (!t) {
        t = mem_zalloc(sizeof(*t));
        t->name.name = ktext_keep(name);
        t->by_id.name = slice_of(&t->id, sizeof(t->id));
        knames_put(&all->names, &t->name);
    }
    t->holds++;
    return t;
}

static void release(struct kcatalog *all, struct kcatalog_topic *t)
{
    if (--t->holds == 0 && !t->partitions) {
        knames_del(&all->names, &t->name);
        free_topic(t);
    }
}

// ---- changes

static void close_gaps(struct kcatalog *all)
{
    size_t n = 0;
    for (size_t i = 0; i < all->entries_n; i++) {
        if (all->entries[i].topic) {
            all->entries[n++] = all->entries[i];
        }
    }
    all->entries_n = n;
}

static void end_topic(struct kcatalog *all, struct kcatalog_topic *t)
{
    all->entries[kcatalog_after(all, t->serial - 1)].topic = NULL;
    knames_del(&all->ids, &t->by_id);
    t->partitions = 0;
    t->serial = t->hash = 0;
    if (all->entries_n > 2 * all->ids.n) {
        close_gaps(all);
    }
}

static void begin_topic(struct kcatalog *all, struct kcatalog_topic *t, struct kmsg_uuid id)
{
    t->id = id;
    t->serial = ++all->serial;
    knames_put(&all->ids, &t->by_id);
    mem_grow((void **)&all->entries, &all->entries_cap, all->entries_n + 1, sizeof(*all->entries));
    all->entries[all->entries_n++] = (struct kcatalog_entry){t->serial, t};
}

void kcatalog_put(struct kcatalog *all, struct slice name, struct kmsg_uuid id, int32_t partitions)
{
    struct kcatalog_topic *t = kcatalog_hold(all, name);
    const struct kcatalog_topic *same_id = kcatalog_get_id(all, &id);
    bool exists = partitions > 0 && !kcatalog_id_is_null(&id) && (!same_id || same_id == t);
    uint64_t before = t->hash;
    if (t->partitions && (!exists || !same_id)) {
        end_topic(all, t);
    }
    if (exists && !t->partitions) {
        begin_topic(all, t, id);
    }
    if (exists) {
        t->partitions = partitions;
        t->hash = hash_bytes(hash_bytes((uint64_t)partitions, name), t->by_id.name);
    }
    all->changes += t->hash != before && t->holds > 1;
    release(all, t);
}

// ---- lists

static int compare(const void *a, const void *b)
{
    return kname_compare((*(struct kcatalog_topic *const *)a)->name.name,
                         (*(struct kcatalog_topic *const *)b)->name.name);
}

struct kcatalog_list kcatalog_list_new(struct kcatalog *all, const struct slice *names, int32_t n)
{
    struct kcatalog_list list = {mem_alloc(((size_t)n + 1) * sizeof(struct kcatalog_topic *)), 0};
    bool is_sorted = true;
    all->mark++;
    for (int32_t i = 0; i < n; i++) {
        struct kcatalog_topic *t = kcatalog_hold(all, names[i]);
        if (t->mark == all->mark) {
            release(all, t);
            continue;
        }
        t->mark = all->mark;
        is_sorted =
            is_sorted && (!list.n || kname_compare(list.of[list.n - 1]->name.name, names[i]) < 0);
        list.of[list.n++] = t;
    }
    if (!is_sorted) {
        qsort((void *)list.of, (size_t)list.n, sizeof(struct kcatalog_topic *), compare);
    }
    return list;
}

void kcatalog_list_free(struct kcatalog *all, struct kcatalog_list *list)
{
    for (int32_t i = 0; i < list->n; i++) {
        release(all, list->of[i]);
    }
    mem_free((void *)list->of);
    *list = (struct kcatalog_list){0};
}

bool kcatalog_list_has(struct kcatalog_list sorted, const struct kcatalog_topic *t)
{
    return sorted.n && bsearch((const void *)&t, (const void *)sorted.of, (size_t)sorted.n,
                               sizeof(struct kcatalog_topic *), compare);
}

bool kcatalog_list_equals(struct kcatalog *all, struct kcatalog_list list,
                          const struct slice *names, int32_t n)
{
    uint64_t listed = ++all->mark, named = ++all->mark;
    for (int32_t i = 0; i < list.n; i++) {
        list.of[i]->mark = listed;
    }
    int32_t found = 0;
    for (int32_t i = 0; i < n; i++) {
        struct kcatalog_topic *t = kcatalog_get(all, names[i]);
        if (!t || t->mark < listed) {
            return false;
        }
        found += t->mark == listed;
        t->mark = named;
    }
    return found == list.n;
}

struct slice *kcatalog_list_names(struct kcatalog_list list, struct arena *a)
{
    struct slice *names = arena_alloc(a, ((size_t)list.n + 1) * sizeof(*names));
    for (int32_t i = 0; i < list.n; i++) {
        names[i] = list.of[i]->name.name;
    }
    return names;
}
