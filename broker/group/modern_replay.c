// SPDX-License-Identifier: Apache-2.0
//
// The records of consumer groups and share groups in __consumer_offsets, which are Kafka's. A
// record that is put is encoded, and then takes the same way as one that is loaded. Kafka:
// GroupCoordinatorRecordHelpers, GroupMetadataManager.replay.
#include "broker/base/text.h"
#include "broker/group/share.h"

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

void kmodern_put(struct kgroup *g, enum kgroup_type type, enum kmodern_record record,
                 struct slice name, const void *value)
{
    struct kgroup_coord *c = g->coord;
    const struct format *f = &formats[type][record];
    must(f->number);
    struct consumer_group_member_metadata_key key = {g->id.name, name};
    kframe_encode(&c->key,
                  has_name(record) ? &kmsg_consumer_group_member_metadata_key
                                   : &kmsg_consumer_group_metadata_key,
                  f->number, &key);
    struct slice bytes = SLICE_NULL;
    if (value) {
        buf_clear(&c->value);
        kout_i16(&c->value, 0);
        kmsg_encode(&c->value, (struct kmsg_form){f->value, 0, true}, value);
        bytes = buf_slice(&c->value);
    }
    kwrites_put_replayed(g, buf_slice(&c->key), bytes);
    struct kin in = kin_of(slice_skip(buf_slice(&c->key), sizeof(f->number)));
    bool is_read = kmodern_replay(c, g->part->index, f->number, &in, bytes);
    must(is_read);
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

// Kafka's loader refuses any other order, and it needs the tombstone of the assignment epoch even
// if the group has no such record. The names are copied, because their owners go on the way.
void kmodern_put_tombstones(struct kgroup *g)
{
    struct arena *mem = &g->coord->frame.mem;
    const struct kmodern *s = g->modern;
    enum kgroup_type type = s->type;
    size_t members_n = 0, n = 0;
    struct slice *names = arena_alloc(mem, (s->ids.n + s->pattern_texts.n + 1) * sizeof(*names));
    const struct kmodern_member *m;
    TAILQ_FOREACH (m, &s->members, link) {
        names[n++] = arena_copy(mem, m->id.name);
        members_n++;
    }
    const struct kpattern *p;
    TAILQ_FOREACH (p, &s->patterns, link) {
        if (p->has_record) {
            names[n++] = arena_copy(mem, p->text.name);
        }
    }
    for (enum kmodern_record record = 0; record < KMODERN_RECORDS; record++) {
        if (!has_name(record)) {
            kmodern_put(g, type, record, SLICE_NULL, NULL);
            continue;
        }
        bool of_patterns = record == KMODERN_PATTERN;
        for (size_t i = of_patterns ? members_n : 0; i < (of_patterns ? n : members_n); i++) {
            kmodern_put(g, type, record, names[i], NULL);
        }
    }
    must(!g->modern);
}
