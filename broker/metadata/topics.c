// SPDX-License-Identifier: Apache-2.0
#include "broker/metadata/topics.h"

#include "base/mem.h"
#include "broker/metadata/brokers.h"
#include "broker/metadata/metadata.h"

struct folded {
    struct kname name;          // first
    LIST_HEAD(, ktopic) topics; // more than one only if they were created without the check
    uint8_t text[];
};

void ktopics_init(struct ktopics *ts, uint64_t seed)
{
    knames_init(&ts->table, seed);
    knames_init(&ts->ids, seed);
    knames_init(&ts->folded, seed);
}

static struct folded *find_folded(const struct ktopics *ts, struct slice name)
{
    uint8_t memory[KTOPIC_NAME_MAX];
    return name.n > sizeof(memory)
               ? NULL
               : (struct folded *)knames_get(&ts->folded, ktopic_name_fold(name, memory));
}

static void add_folded(struct ktopics *ts, struct ktopic *t)
{
    struct slice name = t->name.name;
    if (name.n > KTOPIC_NAME_MAX) { // another program has written its znode
        return;
    }
    struct folded *f = find_folded(ts, name);
    if (!f) {
        f = mem_zalloc(sizeof(*f) + name.n);
        f->name.name = ktopic_name_fold(name, f->text);
        knames_put(&ts->folded, &f->name);
    }
    LIST_INSERT_HEAD(&f->topics, t, folded_link);
}

static void forget_folded(struct ktopics *ts, struct ktopic *t)
{
    struct folded *f = find_folded(ts, t->name.name);
    if (!f) {
        return;
    }
    LIST_REMOVE(t, folded_link);
    if (LIST_EMPTY(&f->topics)) {
        knames_del(&ts->folded, &f->name);
        mem_free(f);
    }
}

static void forget_id(struct ktopics *ts, struct ktopic *t)
{
    if (t->has_id) {
        knames_del(&ts->ids, &t->id);
        t->has_id = false;
    }
}

void ktopic_free(struct ktopic **tp)
{
    struct ktopic *t = *tp;
    if (!t) {
        return;
    }
    must(!t->replicas);
    for (int32_t i = 0; i < t->partitions_n; i++) {
        mem_free(t->partitions[i].requested);
    }
    mem_free(t->partitions);
    kcluster_update_free(&t->update);
    mem_free(t);
    *tp = NULL;
}

void ktopics_fini(struct ktopics *ts)
{
    size_t i = 0;
    for (struct ktopic *t; (t = ktopics_next(ts, &i));) {
        forget_folded(ts, t);
        ktopic_free(&t);
    }
    knames_fini(&ts->table);
    knames_fini(&ts->ids);
    knames_fini(&ts->folded);
}

const struct ktopic *ktopics_get_colliding(const struct ktopics *ts, struct slice name)
{
    const struct folded *f = find_folded(ts, name);
    return f ? LIST_FIRST(&f->topics) : NULL;
}

struct ktopic *ktopics_get(const struct ktopics *ts, struct slice name)
{
    return (struct ktopic *)knames_get(&ts->table, name);
}

bool ktopic_id_is_null(const struct kmsg_uuid *id)
{
    static const struct kmsg_uuid null;
    return memcmp(id, &null, sizeof(null)) == 0;
}

struct ktopic *ktopics_get_id(const struct ktopics *ts, const struct kmsg_uuid *id)
{
    struct kname *x = knames_get(&ts->ids, slice_of(id->bytes, sizeof(id->bytes)));
    return x ? (struct ktopic *)(void *)((char *)x - offsetof(struct ktopic, id)) : NULL;
}

struct ktopic **ktopics_sorted(const struct ktopics *ts, struct arena *a)
{
    struct kname **names = knames_sorted(&ts->table, a);
    struct ktopic **all = arena_alloc(a, (ts->table.n + 1) * sizeof(*all));
    for (size_t i = 0; i < ts->table.n; i++) {
        all[i] = (struct ktopic *)names[i];
    }
    return all;
}

// A value that does not parse was written by another program; Kafka ignores it as well.
static void configure(struct kmetadata *meta, struct ktopic *t)
{
    t->conf = meta->set->topic;
    for (int32_t i = 0; i < t->image->settings_n; i++) {
        const struct kcluster_setting *s = &t->image->settings[i];
        const struct ksetting *k = ktopic_setting_find(s->key);
        struct buf why = {0};
        if (k && !ktopic_conf_set(&t->conf, k, s->value, &why)) {
            log_warn(&meta->env->log, "topic %.*s: %.*s; the broker's default is used",
                     SLICE_ARG(t->image->name), SLICE_ARG(buf_slice(&why)));
        }
        buf_fini(&why);
    }
    if (t->conf.internal_segment_bytes) {
        t->conf.segment_bytes = t->conf.internal_segment_bytes;
    }
}

static void set_image(struct kmetadata *meta, struct ktopic *t, struct kcluster_update *n)
{
    forget_id(&meta->topics, t);
    const struct kcluster_topic *old = t->image;
    t->update = n;
    t->image = n->topic;
    t->name.name = t->image->name;
    struct kmsg_uuid id;
    memcpy(id.bytes, t->image->id, sizeof(id.bytes));
    if (!ktopic_id_is_null(&id) && !ktopics_get_id(&meta->topics, &id)) {
        t->has_id = true;
        t->id.name = slice_of(t->image->id, sizeof(t->image->id));
        knames_put(&meta->topics.ids, &t->id);
    }
    t->forgotten = false;
    meta->topics.replicas_here -= t->replicas_here;
    t->replicas_here = kbrokers_count_own(meta, t->image->partitions, t->image->partitions_n);
    meta->topics.replicas_here += t->replicas_here;
    if (!old || old->settings_version != t->image->settings_version) {
        kconfig_warn(meta, t->image->name,
                     (struct kconfig){t->image->settings, t->image->settings_n});
    }
    configure(meta, t);
    if (t->image->partitions_n > t->partitions_n) {
        t->partitions =
            mem_realloc(t->partitions, (size_t)t->image->partitions_n * sizeof(*t->partitions));
    }
    while (t->partitions_n < t->image->partitions_n) {
        t->partitions[t->partitions_n++] = (struct ktopic_partition){0};
    }
}

void ktopics_apply(struct kmetadata *meta, struct kcluster_update *n, struct kmetadata_delta *d)
{
    struct ktopics *ts = &meta->topics;
    struct ktopic *t = ktopics_get(ts, n->topic->name);
    // While the coordination service was unreachable, another topic may have taken the name.
    if (t && (n->type == KCLUSTER_TOPIC_DELETED || n->topic->created != t->image->created)) {
        knames_del(&ts->table, &t->name);
        forget_id(ts, t);
        forget_folded(ts, t);
        ts->replicas_here -= t->replicas_here;
        d->removed_topic = t;
        t = NULL;
    }
    if (n->type != KCLUSTER_TOPIC) {
        return;
    }
    if (!t) {
        t = mem_zalloc(sizeof(*t));
        t->name.name = n->topic->name;
        knames_put(&ts->table, &t->name);
        add_folded(ts, t);
    }
    d->topic = t;
    d->spent = t->update;
    set_image(meta, t, n);
}

void ktopic_set_state(struct kmetadata *meta, struct ktopic *t, int32_t index,
                      enum kreplica_state state)
{
    t->partitions[index].state = state;
    meta->version++;
}

void ktopics_configure(struct kmetadata *meta)
{
    size_t i = 0;
    for (struct ktopic *t; (t = ktopics_next(&meta->topics, &i));) {
        configure(meta, t);
    }
}

bool kname_char_is_plain(uint8_t c)
{
    uint8_t letter = c | 0x20;
    return (letter >= 'a' && letter <= 'z') || (c >= '0' && c <= '9') || c == '.' || c == '-' ||
           c == '_';
}

bool ktopic_name_is_valid(struct slice name)
{
    bool is_valid = name.n > 0 && name.n <= KTOPIC_NAME_MAX;
    for (size_t i = 0; is_valid && i < name.n; i++) {
        is_valid = kname_char_is_plain(name.p[i]);
    }
    return is_valid && !slice_eq_str(name, ".") && !slice_eq_str(name, "..");
}

struct slice ktopic_name_fold(struct slice name, uint8_t *memory)
{
    must(name.n <= KTOPIC_NAME_MAX);
    for (size_t i = 0; i < name.n; i++) {
        memory[i] = name.p[i] == '.' ? '_' : name.p[i];
    }
    return slice_of(memory, name.n);
}
