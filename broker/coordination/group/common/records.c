// SPDX-License-Identifier: Apache-2.0
//
// Writes the records of offsets and of classic groups as Kafka 3.9 does. Only an offset with the id
// of its topic has the version of Kafka 4.
#include "base/mem.h"
#include "broker/coordination/group/common/writes.h"

enum {
    VALUE = 3,
    VALUE_WITH_EXPIRY = 1,
    VALUE_WITH_TOPIC_ID = 4,
    VALUE_FLEXIBLE = 4,
    VALUE_LAST = 4,
    BATCH_MAX_BYTES = 512 * 1024 // for tombstones: half of a log's default limit
};

void krecords_begin(struct krecords *s, struct kgroup *g, const struct kcoord_request *txn)
{
    *s = (struct krecords){.c = g->coord, .g = g};
    kbatch_begin(&s->maker, &s->batch, txn ? KBATCH_TRANSACTIONAL : 0, s->c->frame.wall.ms);
    if (txn) {
        kbatch_set_producer(&s->maker, txn->producer_id, txn->producer_epoch, -1);
    }
}

static void put(struct krecords *s, bool has_value)
{
    kbatch_put(&s->maker, buf_slice(&s->key), has_value ? buf_slice(&s->value) : SLICE_NULL,
               s->c->frame.wall.ms);
}

// The origin is a byte behind the fields, which Kafka and earlier releases do not read. A tagged
// field would need version 4, which Kafka knows only since 3.5.
void krecords_encode_offset(struct buf *key, struct buf *value, struct slice group,
                            struct slice topic, int32_t partition,
                            const struct offset_commit_value *v, enum korigin origin)
{
    struct offset_commit_key k = {group, topic, partition};
    kframe_encode(key, &kmsg_offset_commit_key, KRECORDS_KEY_OFFSET, &k);
    if (v && !kcatalog_id_is_null(&v->topic_id)) {
        buf_clear(value);
        kout_i16(value, VALUE_WITH_TOPIC_ID);
        kmsg_encode(value, (struct kmsg_form){&kmsg_offset_commit_value, VALUE_WITH_TOPIC_ID, true},
                    v);
    } else if (v) {
        kframe_encode(value, &kmsg_offset_commit_value,
                      v->expire_timestamp == -1 ? VALUE : VALUE_WITH_EXPIRY, v);
    }
    if (v && origin) {
        buf_put_u8(value, (uint8_t)origin);
    }
}

enum korigin krecords_get_origin(struct kin *rest)
{
    int8_t origin = kin_left(rest) ? kin_i8(rest) : 0;
    return origin == KORIGIN_LINK || origin == KORIGIN_HERE ? (enum korigin)origin
                                                            : KORIGIN_UNMARKED;
}

bool krecords_decode(struct kgroup_coord *c, struct kin *in, int16_t version,
                     const struct kmsg_struct *type, void *msg)
{
    return !in->err && version >= 0 && version <= VALUE_LAST &&
           kframe_decode(&c->frame, in,
                         (struct kmsg_form){type, version, version >= VALUE_FLEXIBLE}, msg);
}

bool krecords_decode_offset(struct kgroup_coord *c, struct slice key, struct slice value,
                            struct offset_commit_key *k, struct offset_commit_value *v,
                            enum korigin *origin)
{
    struct kin in = kin_of(key), in_value = kin_of(value);
    int16_t version = kin_i16(&in), value_version = kin_i16(&in_value);
    bool ok = version <= KRECORDS_KEY_OFFSET &&
              krecords_decode(c, &in, version, &kmsg_offset_commit_key, k) &&
              krecords_decode(c, &in_value, value_version, &kmsg_offset_commit_value, v);
    *origin = krecords_get_origin(&in_value);
    return ok;
}

void krecords_put_offset(struct krecords *s, struct slice topic, int32_t partition,
                         const struct offset_commit_value *v, enum korigin origin)
{
    krecords_encode_offset(&s->key, &s->value, s->g->id.name, topic, partition, v, origin);
    put(s, v != NULL);
}

void krecords_encode_group(struct buf *key, struct buf *value, struct kgroup *g,
                           const struct group_metadata_value *v)
{
    kframe_encode(key, &kmsg_group_metadata_key, KRECORDS_KEY_GROUP,
                  &(struct group_metadata_key){g->id.name});
    if (v) {
        kframe_encode(value, &kmsg_group_metadata_value, VALUE, v);
    }
    g->has_record = v != NULL;
}

void krecords_put_group(struct krecords *s, const struct group_metadata_value *v)
{
    krecords_encode_group(&s->key, &s->value, s->g, v);
    s->has_group_record = true;
    put(s, v != NULL);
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
