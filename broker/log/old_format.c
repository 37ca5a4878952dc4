// SPDX-License-Identifier: Apache-2.0
//
// Java: AbstractLegacyRecordBatch, LegacyRecord, RecordsUtil.downConvert.
#include "broker/log/old_format.h"

#include "base/hash.h"
#include "broker/log/codec.h"
#include "broker/wire/api.h"

enum { AT_SUM = 12, AT_MAGIC = 16, AT_ATTRIBUTES = 17 };

struct message {
    int64_t offset, time_ms; // -1: it has none
    bool append_time;
    struct slice key, value;
};

typedef void each_fn(void *ctx, const struct message *m);

// ---- reading

static enum err read_old(const struct kbatch *b, struct message *m, int8_t *attributes)
{
    struct kin in = kin_of(slice_skip(b->bytes, AT_ATTRIBUTES));
    *attributes = kin_i8(&in);
    m->time_ms = b->magic ? kin_i64(&in) : -1;
    m->append_time = b->magic && (*attributes & KBATCH_APPEND_TIME);
    m->offset = b->base_offset;
    m->key = kin_bytes(&in);
    m->value = kin_bytes(&in);
    return in.err || kin_left(&in) ? ERR_MALFORMED : ERR_OK;
}

// The messages inside of a compressed one. In format 1 their offsets count from the first, and the
// outer offset is that of the last.
static enum err each_inner(const struct message *outer, struct slice messages, each_fn *each,
                           void *ctx)
{
    struct kbatch b;
    int64_t last = -1;
    enum err e = ERR_OK;
    for (struct slice in = messages; in.n && !e;) {
        e = kbatch_next(&in, &b);
        last = e ? last : b.base_offset;
    }
    while (messages.n && !e) {
        struct message m;
        int8_t attributes;
        e = kbatch_next(&messages, &b);
        e = e ? e : b.magic >= KBATCH_MAGIC ? ERR_MALFORMED : read_old(&b, &m, &attributes);
        if (!e) {
            m.offset = b.magic ? outer->offset - last + m.offset : m.offset;
            m.time_ms = outer->append_time ? outer->time_ms : m.time_ms;
            m.append_time = outer->append_time;
            each(ctx, &m);
        }
    }
    return e;
}

// *codec: that of a compressed message; else it stays.
static enum err each_old(const struct kbatch *b, enum kbatch_codec *codec, each_fn *each, void *ctx)
{
    struct message m;
    int8_t attributes;
    enum err e = read_old(b, &m, &attributes);
    if (e || !(attributes & KBATCH_CODEC_MASK)) {
        if (!e) {
            each(ctx, &m);
        }
        return e;
    }
    struct buf plain = {0};
    *codec = (enum kbatch_codec)(attributes & KBATCH_CODEC_MASK);
    e = *codec <= KBATCH_LZ4 && m.value.p ? plog_unpack(*codec, m.value, &plain) : ERR_MALFORMED;
    e = e ? e : each_inner(&m, buf_slice(&plain), each, ctx);
    buf_fini(&plain);
    return e;
}

static enum err each_new(const struct kbatch *b, each_fn *each, void *ctx)
{
    struct buf memory = {0};
    struct slice records;
    enum err e =
        b->attributes & KBATCH_CONTROL ? ERR_NOTFOUND : plog_records_of(b, &memory, &records);
    struct kin in = kin_of(e ? SLICE_NULL : records);
    for (int32_t i = 0; i < b->count && !e; i++) {
        struct krecord r;
        krecord_next(&in, &r);
        bool append_time = b->attributes & KBATCH_APPEND_TIME;
        struct message m = {.offset = krecord_offset(b, &r),
                            .time_ms = append_time ? b->max_timestamp : krecord_time(b, &r),
                            .append_time = append_time,
                            .key = r.key,
                            .value = r.value};
        e = in.err;
        if (!e) {
            each(ctx, &m);
        }
    }
    buf_fini(&memory);
    return e == ERR_NOTFOUND ? ERR_OK : e;
}

// ---- from a producer

struct upgrade {
    struct kbatch_maker maker;
    struct buf plain;
    bool begun;
};

static void put_new(void *ctx, const struct message *m)
{
    struct upgrade *u = ctx;
    if (!u->begun) {
        kbatch_begin(&u->maker, &u->plain, 0, m->time_ms);
        u->begun = true;
    }
    kbatch_put(&u->maker, m->key, m->value, m->time_ms);
}

int16_t plog_from_old(struct slice messages, struct buf *out)
{
    struct upgrade u = {0};
    enum kbatch_codec codec = KBATCH_PLAIN;
    int16_t error = KERR_NONE;
    struct kbatch b;
    while (messages.n && !error) {
        enum err e = kbatch_next(&messages, &b);
        if (e == ERR_CUT && u.begun) {
            break; // producers may fill up their buffer with a part of a message
        }
        if (e || b.magic >= KBATCH_MAGIC) {
            error = KERR_INVALID_RECORD;
        } else if (!kbatch_sum_is_right(&b) || each_old(&b, &codec, put_new, &u)) {
            error = KERR_CORRUPT_MESSAGE;
        }
    }
    if (!error && !u.begun) {
        error = KERR_INVALID_RECORD;
    }
    if (!error) {
        kbatch_end(&u.maker);
        struct slice all = buf_slice(&u.plain), packed;
        struct buf memory = {0};
        error = kbatch_next(&all, &b) ? KERR_CORRUPT_MESSAGE : KERR_NONE;
        if (codec) {
            plog_pack(codec, b.records, &memory);
        }
        packed = codec ? buf_slice(&memory) : b.records;
        b.attributes = (int16_t)codec;
        kbatch_encode(out, &b, packed);
        buf_fini(&memory);
    }
    buf_fini(&u.plain);
    return error;
}

// ---- from a log

struct stored {
    struct kbatch header;
    struct buf records;
    bool disordered;
};

static void put_stored(void *ctx, const struct message *m)
{
    struct stored *s = ctx;
    struct kbatch *h = &s->header;
    if (h->count++ == 0) {
        h->base_offset = m->offset;
        h->base_timestamp = m->time_ms;
        h->attributes = m->append_time ? KBATCH_APPEND_TIME : 0;
    }
    uint64_t delta = (uint64_t)m->offset - (uint64_t)h->base_offset;
    s->disordered |= delta > INT32_MAX || (h->count > 1 && delta <= (uint64_t)h->last_delta);
    h->last_delta = (int32_t)(delta & INT32_MAX);
    h->max_timestamp = m->time_ms > h->max_timestamp ? m->time_ms : h->max_timestamp;
    struct krecord r = {.timestamp_delta =
                            (int64_t)((uint64_t)m->time_ms - (uint64_t)h->base_timestamp),
                        .offset_delta = h->last_delta,
                        .key = m->key,
                        .value = m->value};
    krecord_encode(&s->records, &r);
}

enum err plog_upgrade(const struct kbatch *b, struct buf *out)
{
    struct stored s = {.header = {.leader_epoch = -1,
                                  .max_timestamp = -1,
                                  .producer_id = -1,
                                  .producer_epoch = -1,
                                  .base_sequence = -1}};
    enum kbatch_codec codec;
    enum err e = each_old(b, &codec, put_stored, &s);
    if (!e && (s.disordered || !s.header.count || s.header.base_offset < 0 ||
               kbatch_last_offset(&s.header) != b->base_offset)) {
        e = ERR_MALFORMED;
    }
    if (!e) {
        kbatch_encode(out, &s.header, buf_slice(&s.records));
    }
    buf_fini(&s.records);
    return e;
}

// ---- to a consumer

struct downgrade {
    struct buf *out;
    int64_t from;
    int8_t format;
};

static void put_old(void *ctx, const struct message *m)
{
    struct downgrade *d = ctx;
    if (m->offset < d->from) {
        return;
    }
    size_t at = d->out->n;
    buf_put_i64(d->out, m->offset);
    buf_put_i64(d->out, 0); // length and checksum come later
    buf_put_u8(d->out, (uint8_t)d->format);
    buf_put_u8(d->out, d->format && m->append_time ? KBATCH_APPEND_TIME : 0);
    if (d->format) {
        buf_put_i64(d->out, m->time_ms);
    }
    kout_bytes(d->out, m->key);
    kout_bytes(d->out, m->value);
    uint8_t *p = d->out->p + at;
    size_t n = d->out->n - at;
    be32_put(p + KBATCH_LENGTH_AT - 4, (uint32_t)(n - KBATCH_LENGTH_AT));
    be32_put(p + AT_SUM, hash_crc32(HASH_CRC_INIT, slice_of(p + AT_MAGIC, n - AT_MAGIC)));
}

enum err plog_to_old(struct slice batches, int8_t format, int64_t from, struct buf *out)
{
    struct downgrade d = {.out = out, .from = from, .format = format};
    enum err e = ERR_OK;
    while (batches.n && !e) {
        struct kbatch b;
        enum kbatch_codec codec;
        e = kbatch_next(&batches, &b);
        if (!e) {
            e = b.magic < KBATCH_MAGIC ? each_old(&b, &codec, put_old, &d)
                                       : each_new(&b, put_old, &d);
        }
    }
    return e;
}
