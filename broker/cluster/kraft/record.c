// SPDX-License-Identifier: Apache-2.0
//
// A metadata record has no key. Its value is three varints (the frame's version, the type and the
// type's version) and the body. A control record has its type in the key, and its version in the
// first field of the body. Kafka: AbstractApiMessageSerde, ControlRecordUtils.
#include "broker/cluster/kraft/record.h"

#include <inttypes.h>

enum {
    FRAME_VERSION = 1,
    TYPES = 2 * KRAFT_CONTROL,
    RECORD_BYTES_MIN = 7,
    MEMORY_PER_BYTE = 64 // the largest element of an array, which takes one byte at least
};

static const struct row {
    const struct kmsg_struct *type;
    int16_t version_max;
    const char *name;
} rows[TYPES] = {
#define RECORD(NAME, number, version_max, type, member, text) \
    [number] = {&kmsg_##type, version_max, text},
#include "broker/cluster/kraft/record.def"
#undef RECORD
};

static struct kmsg_form form_of(const struct kraft_record *r)
{
    return (struct kmsg_form){rows[r->type].type, r->version, true};
}

struct kraft_record kraft_record_of(enum kraft_type type)
{
    struct kraft_record r = {.type = type, .version = rows[type].version_max};
    kmsg_init(rows[type].type, &r.body);
    return r;
}

const char *kraft_record_name(enum kraft_type type)
{
    return rows[type].name;
}

void kraft_record_fmt(struct buf *b, const struct kraft_record *r)
{
    kmsg_fmt(b, form_of(r), &r->body);
}

// ---- decoding

struct frame {
    uint64_t version, type, type_version;
};

static struct frame get_frame(struct slice key, bool is_control, struct kin *in)
{
    struct frame f = {FRAME_VERSION, 0, 0};
    if (!is_control) {
        f.version = kin_varuint(in, UINT32_MAX);
        f.type = kin_varuint(in, UINT32_MAX);
        f.type_version = kin_varuint(in, UINT32_MAX);
    } else if (key.n < 4 || kin_left(in) < 2) {
        kin_fail(in, ERR_CUT);
    } else {
        f.type = be16_get(key.p + 2);
        f.type_version = be16_get(in->p);
    }
    return f;
}

enum err kraft_record_decode(const struct krecord *from, bool is_control, struct arena *a,
                             struct buf *why, struct kraft_record *r)
{
    struct kin in = kin_of(from->value);
    struct frame f = get_frame(from->key, is_control, &in);
    if (in.err) {
        buf_fmt(why, "A record has no type");
        return ERR_CORRUPT;
    }
    if (f.version != FRAME_VERSION) {
        buf_fmt(why, "A record has the unknown frame version %" PRIu64, f.version);
        return ERR_UNSUPPORTED;
    }
    size_t type = (size_t)f.type + (is_control ? KRAFT_CONTROL : 0);
    if (f.type >= KRAFT_CONTROL || !rows[type].type) {
        buf_fmt(why, "A %s record has the type %" PRIu64 ", which Kafka %s does not have",
                is_control ? "control" : "metadata", f.type, KRAFT_RELEASE_MAX);
        return ERR_UNSUPPORTED;
    }
    if (f.type_version > (uint64_t)rows[type].version_max) {
        buf_fmt(why, "A record of the type %s has version %" PRIu64 ", but Kafka %s ends at %d",
                rows[type].name, f.type_version, KRAFT_RELEASE_MAX, rows[type].version_max);
        return ERR_UNSUPPORTED;
    }
    r->type = (enum kraft_type)type;
    r->version = (int16_t)f.type_version;
    kmsg_decode(&in, form_of(r), from->value.n * MEMORY_PER_BYTE, a, &r->body);
    if (in.err || kin_left(&in)) {
        buf_fmt(why, "A record of the type %s is malformed", rows[type].name);
        return ERR_CORRUPT;
    }
    return ERR_OK;
}

enum err kraft_batch_decode(const struct kbatch *b, struct arena *a, struct buf *why,
                            struct kraft_record **records)
{
    if (b->magic != KBATCH_MAGIC || !kbatch_crc_is_valid(b)) {
        buf_fmt(why, "A batch has a wrong checksum");
        return ERR_CORRUPT;
    }
    if (kbatch_codec(b) != KBATCH_PLAIN) {
        buf_fmt(why, "A batch is compressed, which Kafka %s never does", KRAFT_RELEASE_MAX);
        return ERR_UNSUPPORTED;
    }
    bool is_sound = b->count > 0 && (size_t)b->count <= b->records.n / RECORD_BYTES_MIN &&
                    b->last_delta == b->count - 1 && b->base_offset >= 0 &&
                    b->base_offset < INT64_MAX - b->count;
    *records = is_sound ? arena_alloc(a, (size_t)b->count * sizeof(**records)) : NULL;
    struct kin in = kin_of(b->records);
    for (int32_t i = 0; i < b->count && is_sound; i++) {
        struct krecord r;
        krecord_next(&in, &r);
        is_sound = !in.err && r.offset_delta == i;
        bool is_control = b->attributes & KBATCH_CONTROL;
        enum err e = is_sound ? kraft_record_decode(&r, is_control, a, why, *records + i) : ERR_OK;
        if (e) {
            return e;
        }
    }
    if (!is_sound || kin_left(&in)) {
        buf_fmt(why, "The records of a batch do not agree with its header");
        return ERR_CORRUPT;
    }
    return ERR_OK;
}

// ---- encoding

const char *kraft_record_find_long(const struct kraft_record *r)
{
    return kmsg_find_long(form_of(r), &r->body);
}

void kraft_record_encode(struct buf *b, const struct kraft_record *r)
{
    must(r->version >= 0);
    must(r->version <= rows[r->type].version_max);
    size_t at = b->n;
    if (!kraft_is_control(r->type)) {
        kout_varuint(b, FRAME_VERSION);
        kout_varuint(b, r->type);
        kout_varuint(b, (uint64_t)r->version);
    }
    kmsg_encode(b, form_of(r), &r->body);
    if (kraft_is_control(r->type)) {
        be16_put(b->p + at, (uint16_t)r->version);
    }
}

void kraft_batch_encode(struct buf *b, int64_t offset, int32_t epoch, int64_t now_ms,
                        const struct kraft_record *records, size_t n)
{
    must(n > 0);
    bool is_control = kraft_is_control(records[0].type);
    struct kbatch_builder batch;
    struct buf value = {0};
    kbatch_begin(&batch, b, is_control ? KBATCH_CONTROL : 0, now_ms);
    for (size_t i = 0; i < n; i++) {
        must(kraft_is_control(records[i].type) == is_control);
        const uint8_t key[4] = {0, 0, 0, (uint8_t)(records[i].type % KRAFT_CONTROL)};
        buf_clear(&value);
        kraft_record_encode(&value, &records[i]);
        kbatch_put(&batch, is_control ? slice_of(key, sizeof(key)) : SLICE_NULL, buf_slice(&value),
                   now_ms);
    }
    kbatch_end(&batch);
    kbatch_assign_offset(b->p + batch.at, offset, epoch);
    buf_fini(&value);
}
