// SPDX-License-Identifier: Apache-2.0
//
// The records of consumer groups and share groups in __consumer_offsets, which are Kafka's. A
// record that is put is encoded, and then takes the same way as one that is loaded. Kafka:
// GroupCoordinatorRecordHelpers, GroupMetadataManager.replay.
#include "broker/base/text.h"
#include "broker/coordination/group/share.h"

// A key is its number, the group id, and perhaps a name.
struct format {
    int16_t number; // 0: this type of group has no such record
    const struct kmsg_struct *value;
};

static const struct format formats[KGROUP_TYPES][KMODERN_RECORDS] = {
    [KGROUP_CONSUMER] =
        {
            [KMODERN_CURRENT] = {8, &kmsg_consumer_group_current_member_assignment_value},
            [KMODERN_TARGET] = {7, &kmsg_consumer_group_target_assignment_member_value},
            [KMODERN_ASSIGNMENT_EPOCH] = {6, &kmsg_consumer_group_target_assignment_metadata_value},
            [KMODERN_METADATA] = {5, &kmsg_consumer_group_member_metadata_value},
            [KMODERN_PATTERN] = {16, &kmsg_consumer_group_regular_expression_value},
            [KMODERN_TOPICS] = {4, &kmsg_consumer_group_partition_metadata_value},
            [KMODERN_EPOCH] = {3, &kmsg_consumer_group_metadata_value},
        },
    [KGROUP_SHARE] =
        {
            [KMODERN_CURRENT] = {14, &kmsg_share_group_current_member_assignment_value},
            [KMODERN_TARGET] = {13, &kmsg_consumer_group_target_assignment_member_value},
            [KMODERN_ASSIGNMENT_EPOCH] = {12,
                                          &kmsg_consumer_group_target_assignment_metadata_value},
            [KMODERN_METADATA] = {10, &kmsg_share_group_member_metadata_value},
            [KMODERN_TOPICS] = {15, &kmsg_share_group_state_partition_metadata_value},
            [KMODERN_EPOCH] = {11, &kmsg_share_group_metadata_value},
        },
};

static const struct kmsg_struct *const target_topics =
    &kmsg_consumer_group_target_assignment_member_value_topic_partition;
static const struct kmsg_struct *const consumer_topics =
    &kmsg_consumer_group_current_member_assignment_value_assigned_partition;
static const struct kmsg_struct *const share_topics =
    &kmsg_share_group_current_member_assignment_value_assigned_partition;

static bool has_name(enum kmodern_record record)
{
    return record == KMODERN_CURRENT || record == KMODERN_TARGET || record == KMODERN_METADATA ||
           record == KMODERN_PATTERN;
}

// ---- replaying

// A state that a later release has added counts as a revocation, which the member confirms.
static enum kmodern_member_state state_of(int8_t stored)
{
    return stored == KMODERN_STABLE || stored == KMODERN_UNRELEASED
               ? (enum kmodern_member_state)stored
               : KMODERN_UNREVOKED;
}

static void apply_current(struct kgroup *g, struct slice id, const void *value)
{
    struct kgroup_coord *c = g->coord;
    struct kmodern_current to = {0};
    if (value && g->modern->type == KGROUP_SHARE) {
        const struct share_group_current_member_assignment_value *v = value;
        to = (struct kmodern_current){.epoch = v->member_epoch,
                                      .previous_epoch = v->previous_member_epoch};
        to.assigned = kmodern_partitions_decode(c, share_topics, v->assigned_partitions,
                                                v->assigned_partitions_n, 0);
    } else if (value) {
        const struct consumer_group_current_member_assignment_value *v = value;
        int32_t since = v->member_epoch > 0 ? v->member_epoch : 0;
        to = (struct kmodern_current){
            v->member_epoch, v->previous_member_epoch, state_of(v->state),
            kmodern_partitions_decode(c, consumer_topics, v->assigned_partitions,
                                      v->assigned_partitions_n, since),
            kmodern_partitions_decode(c, consumer_topics, v->partitions_pending_revocation,
                                      v->partitions_pending_revocation_n, since)};
    }
    kmodern_set_current(g, id, value ? &to : NULL);
}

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

static void apply_metadata(struct kgroup *g, struct slice id, const void *value)
{
    if (!value || g->modern->type == KGROUP_CONSUMER) {
        kmodern_set_metadata(g, id, value);
        return;
    }
    const struct share_group_member_metadata_value *v = value;
    kmodern_set_metadata(
        g, id,
        &(struct kmodern_metadata){.rack_id = v->rack_id,
                                   .client_id = v->client_id,
                                   .client_host = v->client_host,
                                   .subscribed_topic_names = v->subscribed_topic_names,
                                   .subscribed_topic_names_n = v->subscribed_topic_names_n,
                                   .rebalance_timeout_ms = -1});
}

static void apply_epoch(struct kmodern *s, const void *value)
{
    const struct consumer_group_metadata_value *v = s->type == KGROUP_CONSUMER ? value : NULL;
    const struct share_group_metadata_value *shared = s->type == KGROUP_SHARE ? value : NULL;
    s->has_epoch = value != NULL;
    s->epoch = v ? v->epoch : shared ? shared->epoch : 1;
    s->topics_hash = v ? v->metadata_hash : shared ? shared->metadata_hash : 0;
}

static void apply_assignment_epoch(struct kmodern *s,
                                   const struct consumer_group_target_assignment_metadata_value *v)
{
    s->has_assignment_epoch = v != NULL;
    s->assignment_epoch = v ? v->assignment_epoch : 1;
    s->assigned_ms = v ? v->assignment_timestamp : 0;
}

static void apply(struct kgroup *g, enum kmodern_record record, struct slice name,
                  const void *value)
{
    switch (record) {
    case KMODERN_CURRENT:
        apply_current(g, name, value);
        break;
    case KMODERN_TARGET:
        apply_target(g, name, value);
        break;
    case KMODERN_ASSIGNMENT_EPOCH:
        apply_assignment_epoch(g->modern, value);
        break;
    case KMODERN_METADATA:
        apply_metadata(g, name, value);
        break;
    case KMODERN_PATTERN:
        kmodern_set_pattern(g, name, value);
        break;
    case KMODERN_TOPICS:
        g->modern->has_old_record = value != NULL;
        if (g->modern->type == KGROUP_SHARE) {
            kshare_topics_replay(g, value);
        }
        break;
    case KMODERN_EPOCH:
        if (!value && g->modern->type == KGROUP_SHARE) {
            kshare_group_on_deleted(g);
        }
        apply_epoch(g->modern, value);
        break;
    case KMODERN_RECORDS:
        must(false);
    }
}

static bool replay(struct kgroup_coord *c, int32_t partition, enum kgroup_type type,
                   enum kmodern_record record, struct kin *key, struct slice value)
{
    struct slice id = kin_str(key), name = has_name(record) ? kin_str(key) : SLICE_LIT("");
    if (key->err || !id.p || !name.p) {
        return false;
    }
    struct kmsg_form form = {formats[type][record].value, 0, true};
    void *v = value.p ? arena_zalloc(&c->frame.mem, form.type->size) : NULL;
    struct kin in = kin_of(value);
    if (v && (kin_i16(&in) != 0 || !kframe_decode(&c->frame, &in, form, v))) {
        return false;
    }
    struct kgroup *g = kload_group(c, partition, id);
    if (g && v) {
        if (g->modern && g->modern->is_replaced) {
            kmodern_drop(g);
        }
        // The group has this type, even if compaction has taken the tombstones of a former one.
        kmodern_make(g, type);
        ktext_drop(&g->record);
    }
    if (g && kgroup_type(g) == type) {
        apply(g, record, name, v);
        kmodern_drop_if_unrecorded(g);
    }
    return true;
}

bool kmodern_replay(struct kgroup_coord *c, int32_t partition, int16_t number, struct kin *key,
                    struct slice value)
{
    for (enum kgroup_type type = KGROUP_CONSUMER; type < KGROUP_TYPES; type++) {
        for (enum kmodern_record record = 0; record < KMODERN_RECORDS; record++) {
            if (formats[type][record].number == number) {
                return replay(c, partition, type, record, key, value);
            }
        }
    }
    return true; // of a streams group, or of a later release
}

// ---- putting

static struct slice encode_key(struct kgroup *g, enum kgroup_type type, enum kmodern_record record,
                               struct slice name)
{
    must(formats[type][record].number);
    struct consumer_group_member_metadata_key key = {g->id.name, name};
    kframe_encode(&g->coord->key,
                  has_name(record) ? &kmsg_consumer_group_member_metadata_key
                                   : &kmsg_consumer_group_metadata_key,
                  formats[type][record].number, &key);
    return buf_slice(&g->coord->key);
}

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
        kmsg_encode(b, (struct kmsg_form){formats[type][record].value, 0, true}, value);
    }
    put_encoded(g, encode_key(g, type, record, name), value ? buf_slice(b) : SLICE_NULL);
}

void kmodern_put_metadata(struct kgroup *g, enum kgroup_type type, struct slice id,
                          const struct kmodern_metadata *v)
{
    struct share_group_member_metadata_value shared = {v->rack_id, v->client_id, v->client_host,
                                                       v->subscribed_topic_names,
                                                       v->subscribed_topic_names_n};
    kmodern_put(g, type, KMODERN_METADATA, id, type == KGROUP_SHARE ? (const void *)&shared : v);
}

void kmodern_put_epoch(struct kgroup *g, int32_t epoch, int64_t topics_hash)
{
    struct consumer_group_metadata_value v = {epoch, topics_hash};
    struct share_group_metadata_value shared = {epoch, topics_hash};
    enum kgroup_type type = g->modern->type;
    kmodern_put(g, type, KMODERN_EPOCH, SLICE_NULL, type == KGROUP_SHARE ? (void *)&shared : &v);
}

void kmodern_put_assignment_epoch(struct kgroup *g, int32_t epoch, int64_t assigned_ms)
{
    struct consumer_group_target_assignment_metadata_value v = {epoch, assigned_ms};
    kmodern_put(g, g->modern->type, KMODERN_ASSIGNMENT_EPOCH, SLICE_NULL, &v);
}

void kmodern_put_target(struct kgroup *g, struct slice id, struct kmodern_partitions v)
{
    struct consumer_group_target_assignment_member_value to;
    to.topic_partitions =
        kmodern_partitions_encode(g->coord, v, target_topics, &to.topic_partitions_n);
    kmodern_put(g, g->modern->type, KMODERN_TARGET, id, &to);
}

void kmodern_put_current(struct kgroup *g, struct slice id, const struct kmodern_current *v)
{
    if (g->modern->type == KGROUP_SHARE) {
        struct share_group_current_member_assignment_value to = {
            .member_epoch = v->epoch, .previous_member_epoch = v->previous_epoch};
        to.assigned_partitions = kmodern_partitions_encode(g->coord, v->assigned, share_topics,
                                                           &to.assigned_partitions_n);
        kmodern_put(g, KGROUP_SHARE, KMODERN_CURRENT, id, &to);
        return;
    }
    struct consumer_group_current_member_assignment_value to = {.member_epoch = v->epoch,
                                                                .previous_member_epoch =
                                                                    v->previous_epoch,
                                                                .state = (int8_t)v->state};
    to.assigned_partitions = kmodern_partitions_encode(g->coord, v->assigned, consumer_topics,
                                                       &to.assigned_partitions_n);
    to.partitions_pending_revocation = kmodern_partitions_encode(
        g->coord, v->revoking, consumer_topics, &to.partitions_pending_revocation_n);
    kmodern_put(g, KGROUP_CONSUMER, KMODERN_CURRENT, id, &to);
}

// ---- the end of a group

static void list_key(struct kgroup *g, enum kmodern_record record, struct slice name,
                     struct buf *keys)
{
    kgroup_list_key(keys, encode_key(g, g->modern->type, record, name));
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
}

void kmodern_put_tombstones(struct kgroup *g)
{
    struct buf keys = list_keys(g);
    put_tombstones_of(g, &keys);
    must(!g->modern);
    kmodern_bury(g); // a streams group may have left records before those of this group
}

// Only the classic record hides these records from a load. But Kafka's loader refuses their
// tombstones while that record exists, so they wait for its tombstone.
void kmodern_retire(struct kgroup *g)
{
    g->leftovers = list_keys(g);
    kmodern_drop(g);
}

void kmodern_bury(struct kgroup *g)
{
    put_tombstones_of(g, &g->leftovers);
    kmemory_count_group(g, true);
}
