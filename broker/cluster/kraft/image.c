// SPDX-License-Identifier: Apache-2.0
//
// The tables of an image, and its list of changes. An entry keeps its address for life and has its
// key behind it. What its record points to is one block, which each change replaces.
#include "broker/cluster/kraft/entry.h"

int kraft_position_compare(struct kraft_position a, struct kraft_position b)
{
    if (a.epoch != b.epoch) {
        return a.epoch > b.epoch ? 1 : -1;
    }
    return (a.offset > b.offset) - (a.offset < b.offset);
}

// ---- copies of records

struct copy {
    uint8_t *block; // NULL: only the size is counted
    size_t n;
};

static void *copy_bytes(struct copy *c, const void *p, size_t n, size_t alignment)
{
    size_t at = (c->n + alignment - 1) & ~(alignment - 1);
    c->n = at + n;
    return c->block ? memcpy(c->block + at, p, n) : (void *)(uintptr_t)p;
}

static void copy_struct(struct copy *c, const struct kmsg_struct *type, void *msg);

static void copy_value(struct copy *c, const struct kmsg_field *f, void *value)
{
    struct slice *s = value;
    if (f->kind == KMSG_STRUCT) {
        copy_struct(c, f->type, value);
    } else if ((f->kind == KMSG_STR || f->kind == KMSG_BYTES) && s->p) {
        const void *p = copy_bytes(c, s->p, s->n, 1);
        if (c->block) { // while counting, `s` may be in the caller's constant array
            s->p = p;
        }
    }
}

static void copy_struct(struct copy *c, const struct kmsg_struct *type, void *msg)
{
    for (const struct kmsg_field *f = type->fields(); f->name; f++) {
        if (!f->many) {
            copy_value(c, f, (char *)msg + f->at);
            continue;
        }
        struct kmsg_array *array = kmsg_array(msg, f);
        size_t size = kmsg_element_size(f);
        char *v =
            array->v ? copy_bytes(c, array->v, size * (size_t)array->n, sizeof(void *)) : NULL;
        if (c->block) {
            array->v = v;
        }
        for (int32_t i = 0; v && i < array->n; i++) {
            copy_value(c, f, v + (size_t)i * size);
        }
    }
}

void *kraft_own(const struct kmsg_struct *type, void *msg, size_t head)
{
    struct copy c = {NULL, head};
    copy_struct(&c, type, msg);
    c = (struct copy){mem_alloc(c.n + 1), head};
    copy_struct(&c, type, msg);
    return c.block;
}

// ---- keys

static struct slice join(struct arena *a, struct slice x, struct slice y)
{
    uint8_t *p = arena_alloc(a, x.n + y.n + 1);
    if (x.n) {
        memcpy(p, x.p, x.n);
    }
    if (y.n) {
        memcpy(p + x.n, y.p, y.n);
    }
    return slice_of(p, x.n + y.n);
}

struct slice kraft_id_key(struct arena *a, int32_t id)
{
    uint8_t key[4];
    be32_put(key, (uint32_t)id);
    return arena_copy(a, slice_of(key, sizeof(key)));
}

struct slice kraft_resource_key(struct arena *a, int8_t type, struct slice name)
{
    return join(a, slice_of(&type, 1), name);
}

struct slice kraft_scram_key(struct arena *a, struct slice user, int8_t mechanism)
{
    return join(a, user, slice_of((const int8_t[]){0, mechanism}, 2));
}

// The lengths come last, and make the key unique.
struct slice kraft_quota_key(struct arena *a, const struct quota_record_entity *entity, int32_t n)
{
    struct slice key = SLICE_LIT(""), lengths = SLICE_LIT("");
    for (int32_t i = 0; i < n; i++) {
        struct slice name = entity[i].name;
        key = join(a, join(a, key, entity[i].type), name);
        lengths = join(a, lengths, kraft_id_key(a, name.p ? (int32_t)name.n : -1));
    }
    return join(a, join(a, key, lengths), kraft_id_key(a, n));
}

// ---- entries

static const size_t sizes[KRAFT_KINDS] = {
    [KRAFT_FEATURES] = sizeof(struct kraft_feature),
    [KRAFT_BROKERS] = sizeof(struct kraft_broker),
    [KRAFT_CONTROLLERS] = sizeof(struct kraft_controller),
    [KRAFT_TOPICS] = sizeof(struct kraft_topic),
    [KRAFT_RESOURCES] = sizeof(struct kraft_resource),
    [KRAFT_QUOTAS] = sizeof(struct kraft_quota),
    [KRAFT_ACLS] = sizeof(struct kraft_acl),
    [KRAFT_SCRAMS] = sizeof(struct kraft_scram),
    [KRAFT_TOKENS] = sizeof(struct kraft_token),
};

// The key of a setting or of a quota's value is the beginning of its own block.
static void free_entry(struct kraft_entry *e)
{
    if (e->kind == KRAFT_TOPICS) {
        struct kraft_topic *t = (struct kraft_topic *)e;
        for (int32_t i = 0; i < t->partitions_n; i++) {
            mem_free(t->partitions[i]);
        }
        mem_free(t->partitions);
        kindexes_fini(&t->changed);
    } else if (e->kind == KRAFT_RESOURCES) {
        struct kraft_resource *r = (struct kraft_resource *)e;
        for (int32_t i = 0; i < r->settings_n; i++) {
            mem_free((void *)(uintptr_t)r->settings[i].key.p);
        }
        mem_free(r->settings);
    } else if (e->kind == KRAFT_QUOTAS) {
        struct kraft_quota *q = (struct kraft_quota *)e;
        for (int32_t i = 0; i < q->values_n; i++) {
            mem_free((void *)(uintptr_t)q->values[i].key.p);
        }
        mem_free(q->values);
    }
    mem_free(e->mem);
    mem_free(e);
}

void *kraft_entry_get(const struct kraft_image *m, enum kraft_kind kind, struct slice key)
{
    return knames_get(&m->tables[kind], key.p ? key : SLICE_LIT(""));
}

static void note_change(struct kraft_image *m, struct kraft_entry *e)
{
    if (m->tracks_changes && !e->is_changed) {
        mem_grow((void **)&m->changes, &m->changes_cap, m->changes_n + 1, sizeof(*m->changes));
        m->changes[m->changes_n++] = e;
        e->is_changed = true;
    }
}

void kraft_entry_touch(struct kraft_image *m, struct kraft_entry *e, int64_t offset)
{
    e->written = offset;
    note_change(m, e);
}

void *kraft_entry_put(struct kraft_image *m, enum kraft_kind kind, struct slice key, int64_t offset)
{
    struct kraft_entry *e = kraft_entry_get(m, kind, key);
    if (!e) {
        e = mem_zalloc(sizes[kind] + key.n);
        e->key.name = slice_of((char *)e + sizes[kind], key.n);
        if (key.n) {
            memcpy((char *)e + sizes[kind], key.p, key.n);
        }
        e->kind = kind;
        e->created = offset;
        knames_put(&m->tables[kind], &e->key);
    }
    kraft_entry_touch(m, e, offset);
    return e;
}

// For an entry that has left its table.
static void retire(struct kraft_image *m, struct kraft_entry *e, int64_t offset)
{
    e->is_removed = true;
    kraft_entry_touch(m, e, offset);
    if (!e->is_changed) {
        free_entry(e);
    }
}

void kraft_entry_del(struct kraft_image *m, enum kraft_kind kind, struct slice key, int64_t offset)
{
    struct kraft_entry *e = kraft_entry_get(m, kind, key);
    if (e) {
        knames_del(&m->tables[kind], &e->key);
        retire(m, e, offset);
    }
}

// ---- the whole image

void kraft_image_init(struct kraft_image *m, uint64_t seed)
{
    *m = (struct kraft_image){.applied = -1, .features_written = -1, .leader_id = -1};
    for (enum kraft_kind kind = 0; kind < KRAFT_KINDS; kind++) {
        knames_init(&m->tables[kind], seed);
    }
    knames_init(&m->topic_ids, seed);
}

// Frees all but the entries and the list of changes.
static void free_tables(struct kraft_image *m)
{
    for (enum kraft_kind kind = 0; kind < KRAFT_KINDS; kind++) {
        knames_fini(&m->tables[kind]);
    }
    knames_fini(&m->topic_ids);
    buf_fini(&m->held);
    mem_free(m->voters_mem);
}

void kraft_image_fini(struct kraft_image *m)
{
    kraft_image_forget_changes(m);
    for (enum kraft_kind kind = 0; kind < KRAFT_KINDS; kind++) {
        size_t i = 0;
        for (struct kname *x; (x = knames_next(&m->tables[kind], &i));) {
            free_entry((struct kraft_entry *)x);
        }
    }
    free_tables(m);
    mem_free(m->changes);
    *m = (struct kraft_image){0};
}

void kraft_image_forget_changes(struct kraft_image *m)
{
    for (size_t i = 0; i < m->changes_n; i++) {
        m->changes[i]->is_changed = false;
        if (m->changes[i]->is_removed) {
            free_entry(m->changes[i]);
        }
    }
    m->changes_n = 0;
}

static struct kraft_entry *find_successor(const struct kraft_image *newer,
                                          const struct kraft_entry *e)
{
    struct kraft_entry *next = kraft_entry_get(newer, e->kind, e->key.name);
    bool is_other = next && e->kind == KRAFT_TOPICS &&
                    (void *)kraft_topic_get(newer, ((const struct kraft_topic *)e)->id) != next;
    return is_other ? NULL : next;
}

void kraft_image_replace(struct kraft_image *m, struct kraft_image *newer)
{
    must(!newer->changes);
    struct kraft_image old = *m;
    *m = *newer;
    *newer = (struct kraft_image){0};
    m->tracks_changes = old.tracks_changes;
    for (size_t i = 0; i < old.changes_n; i++) {
        old.changes[i]->is_changed = false;
        if (old.changes[i]->is_removed) {
            retire(m, old.changes[i], old.changes[i]->written);
        }
    }
    for (enum kraft_kind kind = 0; kind < KRAFT_KINDS; kind++) {
        size_t i = 0;
        for (struct kname *x; (x = knames_next(&old.tables[kind], &i));) {
            struct kraft_entry *e = (struct kraft_entry *)x, *next = find_successor(m, e);
            if (next) {
                next->created = e->created;
                next->is_published = e->is_published;
                free_entry(e);
            } else {
                retire(m, e, m->applied);
            }
        }
        i = 0;
        for (struct kname *x; (x = knames_next(&m->tables[kind], &i));) {
            note_change(m, (struct kraft_entry *)x);
        }
    }
    free_tables(&old);
    mem_free(old.changes);
}

// ---- queries

const struct kraft_broker *kraft_image_broker(const struct kraft_image *m, int32_t id)
{
    uint8_t key[4];
    be32_put(key, (uint32_t)id);
    return kraft_entry_get(m, KRAFT_BROKERS, slice_of(key, sizeof(key)));
}

const struct kraft_topic *kraft_image_topic(const struct kraft_image *m, struct slice name)
{
    return kraft_entry_get(m, KRAFT_TOPICS, name);
}

struct kraft_topic *kraft_topic_get(const struct kraft_image *m, struct kmsg_uuid id)
{
    struct kname *x = knames_get(&m->topic_ids, kraft_uuid_key(&id));
    return x ? (void *)((char *)x - offsetof(struct kraft_topic, by_id)) : NULL;
}

const struct kraft_topic *kraft_image_topic_by_id(const struct kraft_image *m, struct kmsg_uuid id)
{
    return kraft_topic_get(m, id);
}

// Also frees the arena of the key.
static const void *get_once(const struct kraft_image *m, enum kraft_kind kind, struct slice key,
                            struct arena *a)
{
    const void *e = kraft_entry_get(m, kind, key);
    arena_fini(a);
    return e;
}

const struct kraft_resource *kraft_image_resource(const struct kraft_image *m, int8_t type,
                                                  struct slice name)
{
    struct arena a = {0};
    return get_once(m, KRAFT_RESOURCES, kraft_resource_key(&a, type, name), &a);
}

const struct kraft_scram *kraft_image_scram(const struct kraft_image *m, struct slice user,
                                            int8_t mechanism)
{
    struct arena a = {0};
    return get_once(m, KRAFT_SCRAMS, kraft_scram_key(&a, user, mechanism), &a);
}

const struct kraft_quota *kraft_image_quota(const struct kraft_image *m,
                                            const struct quota_record_entity *entity, int32_t n)
{
    struct arena a = {0};
    return get_once(m, KRAFT_QUOTAS, kraft_quota_key(&a, entity, n), &a);
}

int16_t kraft_image_feature(const struct kraft_image *m, struct slice name)
{
    if (slice_eq_str(name, KRAFT_VERSION_FEATURE)) {
        return m->kraft_version;
    }
    const struct kraft_feature *f = kraft_entry_get(m, KRAFT_FEATURES, name);
    return f ? f->r.level : 0;
}

struct slice kraft_resource_get(const struct kraft_resource *resource, struct slice key)
{
    for (int32_t i = 0; resource && i < resource->settings_n; i++) {
        if (slice_eq(resource->settings[i].key, key)) {
            return resource->settings[i].value;
        }
    }
    return SLICE_NULL;
}

const void *kraft_image_next(const struct kraft_image *m, enum kraft_kind kind, size_t *i)
{
    return knames_next(&m->tables[kind], i);
}

const void **kraft_image_sorted(const struct kraft_image *m, enum kraft_kind kind, struct arena *a)
{
    struct kname **sorted = knames_sorted(&m->tables[kind], a);
    const void **all = arena_alloc(a, (m->tables[kind].n + 1) * sizeof(*all));
    for (size_t i = 0; i < m->tables[kind].n; i++) {
        all[i] = sorted[i];
    }
    return all;
}
