// SPDX-License-Identifier: Apache-2.0
//
// A value is three varints (the frame's version, the type, the type's version) and a struct in
// Kafka's flexible encoding. Keys mean nothing to Kafka or to this broker.
#include "broker/storage/tier/record.h"

#include "broker/wire/murmur2.h"

enum { FRAME_VERSION = 1, TAG_NO_ABORTS = 0, EPOCH_BYTES = 13, NOTES_BYTES = 20 };

// The key of the header. A later release may append fields to its value.
#define NOTES "reeve"

// ---- writing

static void put_compact(struct buf *b, struct slice s)
{
    kout_varuint(b, s.p ? s.n + 1 : 0);
    if (s.p) {
        buf_put_slice(b, s);
    }
}

static void put_no_tags(struct buf *b)
{
    buf_put_u8(b, 0);
}

static void put_segment(struct buf *b, const struct ktier_record *r)
{
    buf_put_i64(b, r->start);
    buf_put_i64(b, r->last);
    buf_put_i32(b, r->broker);
    buf_put_i64(b, r->max_ms);
    buf_put_i64(b, r->event_ms);
    kout_varuint(b, (uint64_t)r->epochs_n + 1);
    for (int32_t i = 0; i < r->epochs_n; i++) {
        buf_put_i32(b, r->epochs[i].epoch);
        buf_put_i64(b, r->epochs[i].start);
        put_no_tags(b);
    }
    buf_put_i32(b, r->size);
}

static void put_value(struct buf *b, const struct ktier_record *r)
{
    buf_put(b, (uint8_t[]){FRAME_VERSION, (uint8_t)r->type, 0}, 3);
    put_compact(b, r->of.topic);
    buf_put(b, r->of.topic_id, KTIER_ID);
    buf_put_i32(b, r->of.index);
    put_no_tags(b);
    if (r->type != KTIER_REMOVAL) {
        buf_put(b, r->id, KTIER_ID);
        put_no_tags(b);
    }
    if (r->type == KTIER_SEGMENT) {
        put_segment(b, r);
    } else {
        buf_put_i32(b, r->broker);
        buf_put_i64(b, r->event_ms);
    }
    if (r->type != KTIER_REMOVAL) {
        put_compact(b, r->custom);
    }
    buf_put_u8(b, (uint8_t)r->state);
    if (r->type == KTIER_SEGMENT && r->has_no_aborts) {
        buf_put(b, (uint8_t[]){1, TAG_NO_ABORTS, 1, true}, 4); // one tag, of one byte
    } else {
        put_no_tags(b);
    }
}

static void put_notes(struct buf *b, const struct ktier_record *r)
{
    kout_varlong(b, sizeof(NOTES) - 1);
    buf_put_slice(b, SLICE_LIT(NOTES));
    kout_varlong(b, NOTES_BYTES);
    buf_put_i32(b, r->leader_epoch);
    buf_put_i64(b, r->log_start);
    buf_put_i64(b, r->indexes_crc);
}

void ktier_record_put(struct kbatch_builder *m, const struct ktier_record *r)
{
    struct buf value = {0}, notes = {0};
    put_value(&value, r);
    put_notes(&notes, r);
    krecord_encode(m->b, &(struct krecord){.offset_delta = m->count++,
                                           .value = buf_slice(&value),
                                           .headers = buf_slice(&notes),
                                           .headers_n = 1});
    buf_fini(&value);
    buf_fini(&notes);
}

// ---- reading

static struct slice get_compact(struct kin *in)
{
    return kin_bytes_of(in, (int64_t)kin_varuint(in, INT32_MAX) - 1);
}

static void get_id(struct kin *in, uint8_t id[KTIER_ID])
{
    const uint8_t *p = kin_take(in, KTIER_ID);
    if (p) {
        memcpy(id, p, KTIER_ID);
    }
}

struct slice ktier_tagged_field(struct kin *in, uint64_t tag)
{
    struct slice found = SLICE_NULL;
    for (uint64_t n = kin_varuint(in, INT32_MAX); n && !in->err; n--) {
        uint64_t number = kin_varuint(in, INT32_MAX);
        struct slice field = kin_bytes_of(in, (int64_t)kin_varuint(in, INT32_MAX));
        found = number == tag ? field : found;
    }
    return in->err ? SLICE_NULL : found;
}

static void skip_tags(struct kin *in)
{
    (void)ktier_tagged_field(in, 0);
}

static void get_segment(struct kin *in, struct arena *mem, struct ktier_record *r)
{
    r->start = kin_i64(in);
    r->last = kin_i64(in);
    r->broker = kin_i32(in);
    r->max_ms = kin_i64(in);
    r->event_ms = kin_i64(in);
    uint64_t n = kin_varuint(in, kin_left(in) / EPOCH_BYTES + 1);
    r->epochs_n = n ? (int32_t)(n - 1) : 0;
    struct plog_epoch *epochs = arena_zalloc(mem, (size_t)r->epochs_n * sizeof(*epochs));
    for (int32_t i = 0; i < r->epochs_n; i++) {
        epochs[i].epoch = kin_i32(in);
        epochs[i].start = kin_i64(in);
        skip_tags(in);
    }
    r->epochs = epochs;
    r->size = kin_i32(in);
}

static void get_value(struct kin *in, struct arena *mem, struct ktier_record *r)
{
    r->of.topic = get_compact(in);
    get_id(in, r->of.topic_id);
    r->of.index = kin_i32(in);
    skip_tags(in);
    if (r->type != KTIER_REMOVAL) {
        get_id(in, r->id);
        skip_tags(in);
    }
    if (r->type == KTIER_SEGMENT) {
        get_segment(in, mem, r);
    } else {
        r->broker = kin_i32(in);
        r->event_ms = kin_i64(in);
    }
    if (r->type != KTIER_REMOVAL) {
        r->custom = get_compact(in);
    }
    r->state = kin_i8(in);
    struct slice flag = ktier_tagged_field(in, TAG_NO_ABORTS);
    r->has_no_aborts = r->type == KTIER_SEGMENT && flag.n == 1 && flag.p[0];
}

static enum err get_notes(const struct krecord *from, struct ktier_record *r)
{
    struct kin headers = kin_of(from->headers);
    for (int32_t i = 0; i < from->headers_n && !headers.err; i++) {
        struct slice key = kin_bytes_of(&headers, kin_varint(&headers));
        struct kin in = kin_of(kin_bytes_of(&headers, kin_varint(&headers)));
        if (slice_eq_str(key, NOTES)) {
            r->leader_epoch = kin_i32(&in);
            r->log_start = kin_i64(&in);
            r->indexes_crc = kin_i64(&in);
            return in.err;
        }
    }
    return headers.err;
}

static bool is_segment_possible(const struct ktier_record *r)
{
    struct plog_epoch before = {-1, 0};
    for (int32_t i = 0; i < r->epochs_n; before = r->epochs[i++]) {
        if (r->epochs[i].epoch <= before.epoch || r->epochs[i].start < before.start) {
            return false;
        }
    }
    return r->epochs_n > 0 && r->start >= 0 && r->start <= r->last && r->last < INT64_MAX &&
           r->size >= 0;
}

// The topic's name becomes a part of the names of objects, which may be paths.
bool ktier_partition_is_possible(const struct ktier_partition *of)
{
    for (size_t i = 0; i < of->topic.n; i++) {
        uint8_t c = of->topic.p[i], lower = c | 0x20;
        bool is_mark = c == '.' || c == '_' || c == '-';
        if (!(lower >= 'a' && lower <= 'z') && !(c >= '0' && c <= '9') && !is_mark) {
            return false;
        }
    }
    return of->topic.n > 0 && of->topic.n <= KTIER_TOPIC_MAX && of->index >= 0;
}

bool ktier_record_is_possible(const struct ktier_record *r)
{
    int last_state = r->type == KTIER_REMOVAL ? (int)KTIER_REMOVAL_FINISHED : (int)KTIER_DELETED;
    return ktier_partition_is_possible(&r->of) && r->state >= 0 && r->state <= last_state &&
           r->leader_epoch >= -1 && r->log_start >= -1 && r->indexes_crc >= -1 &&
           r->indexes_crc <= UINT32_MAX && (r->type != KTIER_SEGMENT || is_segment_possible(r));
}

enum err ktier_record_decode(const struct krecord *from, struct arena *mem, struct ktier_record *r)
{
    *r = (struct ktier_record){.leader_epoch = -1, .log_start = -1, .indexes_crc = -1};
    struct kin in = kin_of(from->value);
    uint64_t frame = kin_varuint(&in, INT16_MAX);
    uint64_t type = kin_varuint(&in, INT16_MAX);
    uint64_t version = kin_varuint(&in, INT16_MAX);
    if (in.err) {
        return ERR_MALFORMED;
    }
    if (frame != FRAME_VERSION || type > KTIER_REMOVAL || version != 0) {
        return ERR_UNSUPPORTED;
    }
    r->type = (enum ktier_record_type)type;
    get_value(&in, mem, r);
    if (in.err || kin_left(&in) || get_notes(from, r) || !ktier_record_is_possible(r)) {
        return ERR_MALFORMED;
    }
    return ERR_OK;
}

// Java: Objects.hash() of the two halves of the topic's id and of the index.
int32_t ktier_record_partition(const struct ktier_partition *of, int32_t n)
{
    must(n > 0);
    uint32_t hash = 31 + (be32_get(of->topic_id + 8) ^ be32_get(of->topic_id + 12));
    hash = 31 * hash + (be32_get(of->topic_id) ^ be32_get(of->topic_id + 4));
    uint8_t key[4];
    be32_put(key, 31 * hash + (uint32_t)of->index);
    return (int32_t)(murmur2(slice_of(key, sizeof(key))) % (uint32_t)n);
}
