// SPDX-License-Identifier: Apache-2.0
//
// The records of all groups but the classic ones in __consumer_offsets, which are Kafka's. A
// record that is put is encoded, and then takes the same way as one that is loaded. Kafka:
// GroupCoordinatorRecordHelpers, GroupMetadataManager.replay.
#include "broker/base/text.h"
#include "broker/coordination/group/modern/modern.h"

static const struct kmsg_struct *const target_topics =
    &kmsg_consumer_group_target_assignment_member_value_topic_partition;

static const struct kmodern_ops *ops_of(const struct kgroup_coord *c, enum kgroup_type type)
{
    return (const struct kmodern_ops *)c->types[type];
}

// A key is its number, the group id, and perhaps a name.
static bool has_name(enum kmodern_record record)
{
    return record == KMODERN_CURRENT || record == KMODERN_TARGET || record == KMODERN_METADATA ||
           record == KMODERN_PATTERN;
}

static struct slice encode_key(struct kgroup *g, enum kgroup_type type, enum kmodern_record record,
                               struct slice name)
{
    int16_t number = ops_of(g->coord, type)->formats[record].number;
    must(number);
    struct consumer_group_member_metadata_key key = {g->id.name, name};
    kframe_encode(&g->coord->key,
                  has_name(record) ? &kmsg_consumer_group_member_metadata_key
                                   : &kmsg_consumer_group_metadata_key,
                  number, &key);
    return buf_slice(&g->coord->key);
}

// ---- replaying

static void apply_target(struct kgroup *g, struct slice id,
                         const struct consumer_group_target_assignment_member_value *v)
{
    struct kmodern_partitions to = {0};
    if (v) {
        to = kmodern_partitions_decode(g->coord, target_topics, v->topic_partitions,
                                       v->topic_partitions_n, 0);
    }
    kmodern_set_target(g, id, v ? &to : NULL);
}

static void apply_epoch(struct kmodern *s, const struct kmodern_epoch *v)
{
    s->has_epoch = v != NULL;
    s->epoch = v ? v->epoch : 1;
    s->topics_hash = v ? v->metadata_hash : 0;
}

static void apply_assignment_epoch(struct kmodern *s,
                                   const struct consumer_group_target_assignment_metadata_value *v)
{
    s->has_assignment_epoch = v != NULL;
    s->assignment_epoch = v ? v->assignment_epoch : 1;
    s->assigned_ms = v ? v->assignment_timestamp : 0;
}

void kmodern_apply(struct kgroup *g, enum kmodern_record record, struct slice name,
                   const void *value)
{
    switch (record) {
    case KMODERN_CURRENT:
        kmodern_set_current(g, name, value);
        break;
    case KMODERN_TARGET:
        apply_target(g, name, value);
        break;
    case KMODERN_ASSIGNMENT_EPOCH:
        apply_assignment_epoch(g->modern, value);
        break;
    case KMODERN_METADATA:
        kmodern_set_metadata(g, name, value);
        break;
    case KMODERN_PATTERN:
        kmodern_set_pattern(g, name, value);
        break;
    case KMODERN_TOPICS:
        g->modern->has_old_record = value != NULL;
        break;
    case KMODERN_EPOCH:
        apply_epoch(g->modern, value);
        break;
    case KMODERN_RECORDS:
        must(false);
    }
}

// The tombstones of leftovers end with that of an epoch.
static void forget_leftovers_after(struct kgroup *g, struct slice key)
{
    struct slice all = buf_slice(&g->leftovers);
    if (kframe_state(&g->coord->frame, g->part->index) == KFRAME_LOADING && all.n >= key.n &&
        slice_eq(slice_skip(all, all.n - key.n), key)) {
        buf_fini(&g->leftovers);
        kmemory_count_group(g, true);
    }
}

static bool replay(struct kgroup_coord *c, int32_t partition, enum kgroup_type type,
                   enum kmodern_record record, struct kin *key, struct slice value)
{
    struct slice id = kin_str(key), name = has_name(record) ? kin_str(key) : SLICE_LIT("");
    if (key->err || !id.p || !name.p) {
        return false;
    }
    struct kmsg_form form = {ops_of(c, type)->formats[record].value, 0, true};
    void *v = value.p ? arena_zalloc(&c->frame.mem, form.type->size) : NULL;
    struct kin in = kin_of(value);
    if (v && (kin_i16(&in) != 0 || !kframe_decode(&c->frame, &in, form, v))) {
        return false;
    }
    struct kgroup *g = kgroup_of_record(c, partition, id);
    if (g && v) {
        if (g->modern && g->type != type) {
            kmodern_retire(g);
        } else if (g->modern && g->modern->is_replaced) {
            kmodern_drop(g);
        }
        // The group has this type, even if compaction has taken the tombstones of a former one.
        kmodern_make(g, type);
        ktext_drop(&g->record);
    }
    if (g && g->type == type) {
        kmodern_ops(g)->apply(g, record, name, v);
        kmodern_drop_if_unrecorded(g);
    } else if (g && record == KMODERN_EPOCH && g->leftovers.n) {
        forget_leftovers_after(g, encode_key(g, type, record, name));
    }
    return true;
}

bool kmodern_replay(struct kgroup_coord *c, int32_t partition, int16_t number, struct kin *key,
                    struct slice value)
{
    for (enum kgroup_type type = KGROUP_CLASSIC + 1; type < KGROUP_TYPES; type++) {
        for (enum kmodern_record record = 0; record < KMODERN_RECORDS; record++) {
            if (ops_of(c, type)->formats[record].number == number) {
                return replay(c, partition, type, record, key, value);
            }
        }
    }
    return true; // of a later release
}

// ---- putting

static void put_encoded(struct kgroup *g, struct slice key, struct slice value)
{
    kwrites_put_replayed(g, key, value);
    struct kin in = kin_of(key);
    int16_t number = kin_i16(&in);
    bool is_read = kmodern_replay(g->coord, g->part->index, number, &in, value);
    must(is_read);
}

void kmodern_put(struct kgroup *g, enum kgroup_type type, enum kmodern_record record,
                 struct slice name, const void *value)
{
    struct buf *b = &g->coord->value;
    if (value) {
        buf_clear(b);
        kout_i16(b, 0);
        kmsg_encode(b, (struct kmsg_form){ops_of(g->coord, type)->formats[record].value, 0, true},
                    value);
    }
    put_encoded(g, encode_key(g, type, record, name), value ? buf_slice(b) : SLICE_NULL);
}

void kmodern_put_metadata(struct kgroup *g, enum kgroup_type type, struct slice id,
                          const struct kmodern_metadata *v)
{
    ops_of(g->coord, type)->put(g, KMODERN_METADATA, id, v);
}

void kmodern_put_epoch(struct kgroup *g, int32_t epoch, int64_t topics_hash)
{
    kmodern_ops(g)->put(g, KMODERN_EPOCH, SLICE_NULL, &(struct kmodern_epoch){epoch, topics_hash});
}

void kmodern_repeat_epoch(struct kgroup *g)
{
    kmodern_put_epoch(g, g->modern->epoch, g->modern->topics_hash);
}

void kmodern_put_assignment_epoch(struct kgroup *g, int32_t epoch, int64_t assigned_ms)
{
    struct consumer_group_target_assignment_metadata_value v = {epoch, assigned_ms};
    kmodern_put(g, g->type, KMODERN_ASSIGNMENT_EPOCH, SLICE_NULL, &v);
}

void kmodern_put_target(struct kgroup *g, struct slice id, struct kmodern_partitions v)
{
    if (kmodern_ops(g)->put_target) {
        kmodern_ops(g)->put_target(g, id, v);
        return;
    }
    struct consumer_group_target_assignment_member_value to;
    to.topic_partitions =
        kmodern_partitions_encode(g->coord, v, target_topics, &to.topic_partitions_n);
    kmodern_put(g, g->type, KMODERN_TARGET, id, &to);
}

void kmodern_put_current(struct kgroup *g, struct slice id, const struct kmodern_current *v)
{
    kmodern_ops(g)->put(g, KMODERN_CURRENT, id, v);
}

// ---- the end of a group

static void list_key(struct kgroup *g, enum kmodern_record record, struct slice name,
                     struct buf *keys)
{
    kgroup_list_key(keys, encode_key(g, g->type, record, name));
}

// Kafka's loader refuses any other order, and it needs the tombstone of the assignment epoch even
// if the group has no such record.
static struct buf list_keys(struct kgroup *g)
{
    struct buf keys = {0};
    const struct kmodern_member *m;
    const struct kpattern *p;
    for (enum kmodern_record record = 0; record < KMODERN_RECORDS; record++) {
        if (record == KMODERN_PATTERN) {
            TAILQ_FOREACH (p, &g->modern->patterns, link) {
                if (p->has_record) {
                    list_key(g, record, p->text.name, &keys);
                }
            }
        } else if (has_name(record)) {
            TAILQ_FOREACH (m, &g->modern->members, link) {
                list_key(g, record, m->id.name, &keys);
            }
        } else {
            list_key(g, record, SLICE_NULL, &keys);
        }
    }
    return keys;
}

static void put_tombstones_of(struct kgroup *g, struct buf *keys)
{
    for (struct kin in = kin_of(buf_slice(keys)); kin_left(&in);) {
        size_t n = (size_t)kin_i32(&in);
        put_encoded(g, slice_of(kin_take(&in, n), n), SLICE_NULL);
    }
    buf_fini(keys);
    kmemory_count_group(g, true);
}

void kmodern_put_tombstones(struct kgroup *g)
{
    struct buf keys = list_keys(g);
    put_tombstones_of(g, &keys);
    must(!g->modern);
    put_tombstones_of(g, &g->leftovers); // of a group that came before this one
}

// Only the next group's records hide these from a load. But Kafka's loader refuses their
// tombstones while that group exists, so they wait for its end.
void kmodern_retire(struct kgroup *g)
{
    struct buf keys = list_keys(g);
    buf_put_slice(&g->leftovers, buf_slice(&keys));
    buf_fini(&keys);
    kmodern_drop(g);
}

void kclassic_put_record(struct kgroup *g, const struct group_metadata_value *v)
{
    struct kgroup_coord *c = g->coord;
    krecords_encode_group(&c->key, &c->value, g, v);
    kwrites_put_replayed(g, buf_slice(&c->key), v ? buf_slice(&c->value) : SLICE_NULL);
    if (!v) {
        put_tombstones_of(g, &g->leftovers);
    }
}
