// SPDX-License-Identifier: Apache-2.0
//
// Writes the records of offsets and of classic groups as Kafka 3.9 does. Only an offset with the id
// of its topic has the version of Kafka 4.
#include "base/mem.h"
#include "broker/coordination/group/modern.h"

enum {
    KEY_OFFSET = 1, // versions of keys
    KEY_GROUP = 2,
    VALUE = 3,
    VALUE_WITH_EXPIRY = 1,
    VALUE_WITH_TOPIC_ID = 4,
    BATCH_MAX_BYTES = 512 * 1024 // for tombstones: half of a log's default limit
};

void krecords_begin(struct krecords *s, struct kgroup_coord *c, struct kgroup *g)
{
    *s = (struct krecords){.c = c, .g = g};
    kbatch_begin(&s->maker, &s->batch, 0, c->frame.wall.ms);
}

void krecords_begin_txn(struct krecords *s, struct kgroup_coord *c, struct kgroup *g,
                        int64_t producer_id, int16_t epoch)
{
    *s = (struct krecords){.c = c, .g = g};
    kbatch_begin(&s->maker, &s->batch, KBATCH_TRANSACTIONAL, c->frame.wall.ms);
    kbatch_set_producer(&s->maker, producer_id, epoch, -1);
}

static void put(struct krecords *s, bool has_value)
{
    kbatch_put(&s->maker, buf_slice(&s->key), has_value ? buf_slice(&s->value) : SLICE_NULL,
               s->c->frame.wall.ms);
}

void krecords_encode_offset(struct buf *key, struct buf *value, struct slice group,
                            struct slice topic, int32_t partition,
                            const struct offset_commit_value *v)
{
    struct offset_commit_key k = {group, topic, partition};
    kframe_encode(key, &kmsg_offset_commit_key, KEY_OFFSET, &k);
    if (v && !kcatalog_id_is_null(&v->topic_id)) {
        buf_clear(value);
        kout_i16(value, VALUE_WITH_TOPIC_ID);
        kmsg_encode(value, (struct kmsg_form){&kmsg_offset_commit_value, VALUE_WITH_TOPIC_ID, true},
                    v);
    } else if (v) {
        kframe_encode(value, &kmsg_offset_commit_value,
                      v->expire_timestamp == -1 ? VALUE : VALUE_WITH_EXPIRY, v);
    }
}

void krecords_put_offset(struct krecords *s, struct slice topic, int32_t partition,
                         const struct offset_commit_value *v)
{
    krecords_encode_offset(&s->key, &s->value, s->g->id.name, topic, partition, v);
    put(s, v != NULL);
}

static void encode_group(struct buf *key, struct buf *value, struct kgroup *g,
                         const struct group_metadata_value *v)
{
    kframe_encode(key, &kmsg_group_metadata_key, KEY_GROUP,
                  &(struct group_metadata_key){g->id.name});
    if (v) {
        kframe_encode(value, &kmsg_group_metadata_value, VALUE, v);
    }
    g->has_record = v != NULL;
}

void krecords_put_group(struct krecords *s, const struct group_metadata_value *v)
{
    encode_group(&s->key, &s->value, s->g, v);
    s->has_group_record = true;
    put(s, v != NULL);
}

void kclassic_put_record(struct kgroup *g, const struct group_metadata_value *v)
{
    struct kgroup_coord *c = g->coord;
    encode_group(&c->key, &c->value, g, v);
    kwrites_put_replayed(g, buf_slice(&c->key), v ? buf_slice(&c->value) : SLICE_NULL);
    if (!v) {
        kmodern_bury(g);
    }
}

bool krecords_are_many(const struct krecords *s)
{
    return s->batch.n >= BATCH_MAX_BYTES;
}

struct kwrite *krecords_end(struct krecords *s, enum kwrite_kind kind)
{
    kbatch_end(&s->maker);
    buf_fini(&s->key);
    buf_fini(&s->value);
    struct kwrite *w = mem_alloc(sizeof(*w));
    *w = (struct kwrite){.kind = kind,
                         .group = s->g,
                         .wall = s->c->frame.wall,
                         .partition = s->g->part->index,
                         .batch = s->batch};
    TAILQ_INSERT_TAIL(&s->g->writes, w, link);
    kwrites_submit(s->c, w, s->has_group_record);
    return w;
}

struct group_metadata_value krecords_value_of(struct kgroup *g, bool next_assignment)
{
    struct kgroup_coord *c = g->coord;
    struct group_metadata_value v = {
        .protocol_type = g->protocol_type,
        .generation = g->generation,
        .protocol = g->protocol,
        .leader = g->leader ? g->leader->id.name : SLICE_NULL,
        .current_state_timestamp = g->since_ms,
        .members = kframe_make(&c->frame, &kmsg_group_metadata_value_member, g->members_n)};
    const struct kmember *m;
    TAILQ_FOREACH (m, &g->members, link) {
        v.members[v.members_n++] = (struct group_metadata_value_member){
            .member_id = m->id.name,
            .group_instance_id = m->instance.name,
            .client_id = m->client_id,
            .client_host = m->client_host,
            .rebalance_timeout = m->rebalance_timeout_ms,
            .session_timeout = m->session_timeout_ms,
            .subscription = kmember_metadata(m),
            .assignment = next_assignment ? m->next_assignment : m->assignment};
    }
    return v;
}

struct kwrite *krecords_of_group(struct kgroup_coord *c, struct kgroup *g, enum kwrite_kind kind)
{
    struct group_metadata_value v = krecords_value_of(g, kind == KWRITE_ASSIGNMENT);
    struct krecords s;
    krecords_begin(&s, c, g);
    krecords_put_group(&s, &v);
    return krecords_end(&s, kind);
}
