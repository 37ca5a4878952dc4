// SPDX-License-Identifier: Apache-2.0
//
// The offsets of a group, by topic and partition.
#include <stdlib.h>

#include "base/mem.h"
#include "broker/base/text.h"
#include "broker/coordination/group/offsets/offsets.h"

static struct slice key_of(struct kgroup_coord *c, struct slice topic, int32_t partition)
{
    uint8_t *p = arena_alloc(&c->frame.mem, topic.n + 4);
    if (topic.n) {
        memcpy(p, topic.p, topic.n);
    }
    be32_put(p + topic.n, (uint32_t)partition);
    return slice_of(p, topic.n + 4);
}

struct slice koffset_topic(const struct koffset *o)
{
    return slice_head(o->key.name, o->key.name.n - 4);
}

int32_t koffset_partition(const struct koffset *o)
{
    return (int32_t)be32_get(o->key.name.p + o->key.name.n - 4);
}

bool koffset_is_of(const struct koffset *o, const struct kmsg_uuid *id)
{
    return kcatalog_id_is_null(id) || kcatalog_id_is_null(&o->topic_id) ||
           memcmp(id, &o->topic_id, sizeof(*id)) == 0;
}

// A topic that is unknown proves nothing, because the metadata may be late.
bool koffset_is_of_former_topic(const struct kgroup_coord *c, const struct koffset *o)
{
    const struct kcatalog_topic *t = kcatalog_get(&c->catalog, koffset_topic(o));
    return t && t->partitions && !koffset_is_of(o, &t->id);
}

struct koffset *koffset_find(struct kgroup_coord *c, const struct kgroup *g, struct slice topic,
                             int32_t partition)
{
    return g->offsets.n ? kgroup_table_get(&g->offsets, key_of(c, topic, partition)) : NULL;
}

// The group id counts because the record and the tombstone of each offset repeat it.
size_t kmemory_offset_size(const struct kgroup *g, struct slice topic, struct slice metadata)
{
    return sizeof(struct koffset) + KMEMORY_OVERHEAD + g->id.name.n + topic.n + metadata.n;
}

static void count(const struct koffset *o, bool exists)
{
    size_t bytes = kmemory_offset_size(o->group, koffset_topic(o), o->metadata);
    o->group->offsets_bytes += exists ? bytes : -bytes;
    o->group->coord->offsets_bytes += exists ? bytes : -bytes;
}

static struct ktopic_offsets *topic_of(struct kgroup_coord *c, struct slice name)
{
    struct ktopic_offsets *t = kgroup_table_get(&c->topics, name);
    if (!t) {
        t = mem_zalloc(sizeof(*t));
        t->name.name = ktext_keep(name);
        kgroup_table_put(c, &c->topics, &t->name);
    }
    return t;
}

struct koffset *koffset_make(struct kgroup_coord *c, struct kgroup *g, struct slice topic,
                             int32_t partition)
{
    struct koffset *o = koffset_find(c, g, topic, partition);
    if (!o) {
        o = mem_zalloc(sizeof(*o));
        o->key.name = ktext_keep(key_of(c, topic, partition));
        kgroup_table_put(c, &g->offsets, &o->key);
        o->group = g;
        o->topic = topic_of(c, topic);
        LIST_INSERT_HEAD(&o->topic->all, o, topic_link);
        count(o, true);
    }
    return o;
}

static void free_one(struct koffset *o)
{
    count(o, false);
    LIST_REMOVE(o, topic_link);
    if (LIST_EMPTY(&o->topic->all)) {
        knames_del(&o->group->coord->topics, &o->topic->name);
        ktext_drop(&o->topic->name.name);
        mem_free(o->topic);
    }
    ktext_drop(&o->key.name);
    ktext_drop(&o->metadata);
    mem_free(o);
}

void koffset_drop(struct kgroup_coord *c, struct kgroup *g, struct koffset *o)
{
    knames_del(&g->offsets, &o->key);
    free_one(o);
    kgroup_touch(c, g);
}

void koffset_drop_all(struct kgroup *g)
{
    size_t at = 0;
    for (struct kname *x; g->offsets.n && (x = knames_next(&g->offsets, &at));) {
        free_one((struct koffset *)x);
    }
    g->offsets.n = 0;
}

void koffset_set(struct koffset *o, const struct offset_commit_value *v, enum korigin origin,
                 uint64_t write)
{
    o->known = true;
    o->origin = (uint8_t)origin;
    o->offset = v->offset;
    o->leader_epoch = v->leader_epoch;
    count(o, false);
    ktext_set(&o->metadata, v->metadata);
    count(o, true);
    o->topic_id = v->topic_id;
    o->commit_ms = v->commit_timestamp;
    o->expire_ms = v->expire_timestamp;
    o->write = write;
}

void koffset_settle(struct koffset *o, const struct offset_commit_value *v, enum korigin origin,
                    uint64_t write)
{
    o->pending--;
    if (v && write >= o->write) {
        koffset_set(o, v, origin, write);
    } else if (!o->known && !o->pending) {
        koffset_drop(o->group->coord, o->group, o);
    }
}

static int compare(const void *a, const void *b)
{
    const struct koffset *x = *(struct koffset *const *)a, *y = *(struct koffset *const *)b;
    int by_name = kname_compare(koffset_topic(x), koffset_topic(y));
    int32_t p = koffset_partition(x), q = koffset_partition(y);
    return by_name ? by_name : (p > q) - (p < q);
}

struct koffset **koffset_sorted(struct kgroup_coord *c, const struct kgroup *g)
{
    struct koffset **all =
        arena_alloc(&c->frame.mem, (g->offsets.n + 1) * sizeof(struct koffset *));
    size_t n = 0, at = 0;
    while (n < g->offsets.n) {
        all[n++] = (struct koffset *)knames_next(&g->offsets, &at);
    }
    qsort(all, n, sizeof(*all), compare);
    all[n] = NULL;
    return all;
}

void koffset_visit_all(const struct kgroup *g, kgroup_position_fn *visit, void *ctx)
{
    size_t at = 0;
    for (const struct koffset *o;
         g->offsets.n && (o = (struct koffset *)knames_next(&g->offsets, &at));) {
        if (o->known && o->offset >= 0) {
            visit(ctx, &(struct kgroup_position){.group = g->id.name,
                                                 .topic = koffset_topic(o),
                                                 .partition = koffset_partition(o),
                                                 .offset = o->offset,
                                                 .metadata = o->metadata});
        }
    }
}
