// SPDX-License-Identifier: Apache-2.0
//
// Kafka: AbstractLegacyRecordBatch, LegacyRecord, RecordsUtil.downConvert.
#include "broker/storage/batch/old_format.h"

#include "base/hash.h"
#include "broker/limits.h"
#include "broker/storage/batch/codec.h"
#include "broker/storage/batch/unpack.h"
#include "broker/wire/api.h"

enum { AT_SUM = 12, AT_MAGIC = 16, AT_ATTRIBUTES = 17 };

struct message {
    int64_t offset, time_ms; // -1: it has none
    bool append_time;
    struct slice key, value;
};

// Takes the messages of one or more batches.
struct reader {
    bool (*each)(void *ctx, const struct message *m); // returns false to stop
    void *ctx;
    size_t unpacked; // bytes
    bool stopped;
};

// ---- reading

static enum kbatch_codec old_codec(const struct kbatch *b)
{
    return (enum kbatch_codec)(b->bytes.p[AT_ATTRIBUTES] & KBATCH_CODEC_MASK);
}

static enum err read_old(const struct kbatch *b, struct message *m)
{
    struct kin in = kin_of(slice_skip(b->bytes, AT_ATTRIBUTES));
    int8_t attributes = kin_i8(&in);
    m->time_ms = b->magic ? kin_i64(&in) : -1;
    m->append_time = b->magic && (attributes & KBATCH_APPEND_TIME);
    m->offset = b->base_offset;
    m->key = kin_bytes(&in);
    m->value = kin_bytes(&in);
    return in.err || kin_left(&in) ? ERR_MALFORMED : ERR_OK;
}

// The messages inside of a compressed one. In format 1 their offsets count from the first, and the
// outer offset is that of the last. ERR_INVALID: one has another format, or is compressed again.
static enum err each_inner(int8_t magic, const struct message *outer, struct slice messages,
                           struct reader *r)
{
    struct kbatch b;
    uint64_t shift = 0;
    struct slice rest = messages;
    enum err e;
    while (!(e = kbatch_next(&rest, &b))) {
        shift = magic ? (uint64_t)outer->offset - (uint64_t)b.base_offset : 0;
    }
    messages.n -= rest.n; // Kafka's readers ignore a part of a message at the end
    e = e == ERR_CUT && messages.n ? ERR_OK : e;
    while (!e && !r->stopped && kbatch_next(&messages, &b) == ERR_OK) {
        struct message m;
        if (b.magic != magic || old_codec(&b) != KBATCH_PLAIN) {
            return ERR_INVALID;
        }
        e = kbatch_crc_is_valid(&b) ? read_old(&b, &m) : ERR_CORRUPT;
        if (!e) {
            m.offset = (int64_t)((uint64_t)m.offset + shift);
            m.time_ms = outer->append_time ? outer->time_ms : m.time_ms;
            m.append_time = outer->append_time;
            r->stopped = !r->each(r->ctx, &m);
        }
    }
    return e;
}

static enum err unpack_old(const struct kbatch *b, struct slice value, struct buf *plain)
{
    if (old_codec(b) > KBATCH_LZ4 || !value.p) {
        return ERR_MALFORMED;
    }
    struct buf fixed = {0};
    if (old_codec(b) == KBATCH_LZ4 && b->magic == 0) {
        buf_put_slice(&fixed, value);
        plog_fix_lz4_header(fixed.p, fixed.n);
        value = buf_slice(&fixed);
    }
    enum err e = plog_unpack(old_codec(b), value, plain);
    buf_fini(&fixed);
    return e;
}

// A failed attempt to decompress counts by the memory that it has taken.
static size_t work_of(const struct buf *plain, enum err e)
{
    return e ? plain->cap : plain->n;
}

static enum err each_old(const struct kbatch *b, struct reader *r)
{
    struct message m;
    enum err e = read_old(b, &m);
    if (e || old_codec(b) == KBATCH_PLAIN) {
        r->stopped = e || !r->each(r->ctx, &m);
        return e;
    }
    struct buf plain = {0};
    e = unpack_old(b, m.value, &plain);
    r->unpacked += work_of(&plain, e);
    e = e ? e : each_inner(b->magic, &m, buf_slice(&plain), r);
    buf_fini(&plain);
    return e;
}

static enum err each_new(const struct kbatch *b, struct reader *r)
{
    struct buf plain = {0};
    struct slice records;
    enum err e = plog_records_of(b, &plain, &records);
    r->unpacked += work_of(&plain, e);
    struct kin in = kin_of(e ? SLICE_NULL : records);
    bool append_time = b->attributes & KBATCH_APPEND_TIME;
    for (int32_t i = 0; i < b->count && !e && !r->stopped; i++) {
        struct krecord record;
        krecord_next(&in, &record);
        struct message m = {.offset = krecord_offset(b, &record),
                            .time_ms = append_time ? b->max_timestamp : krecord_time(b, &record),
                            .append_time = append_time,
                            .key = record.key,
                            .value = record.value};
        e = in.err;
        r->stopped = e || !r->each(r->ctx, &m);
    }
    buf_fini(&plain);
    return e;
}

// ---- from a producer

struct upgrade {
    struct kbatch_builder maker; // not begun while it has no records
    struct buf *out;
};

static bool put_new(void *ctx, const struct message *m)
{
    struct upgrade *u = ctx;
    if (u->maker.count == 0) {
        kbatch_begin(&u->maker, u->out, 0, m->time_ms);
    }
    kbatch_put(&u->maker, m->key, m->value, m->time_ms);
    return true;
}

static enum err take_sent(struct slice messages, struct reader *r, enum kbatch_codec *codec)
{
    struct kbatch first, b;
    enum err e = kbatch_peek(messages, &first);
    if (e || first.bytes.n > messages.n || first.magic >= KBATCH_MAGIC) {
        return e == ERR_MALFORMED ? e : ERR_INVALID;
    }
    *codec = old_codec(&first);
    while (!(e = kbatch_next(&messages, &b))) {
        bool is_first = b.bytes.p == first.bytes.p;
        if (b.magic != first.magic || (!is_first && (*codec || old_codec(&b)))) {
            return ERR_INVALID;
        }
        e = kbatch_crc_is_valid(&b) ? each_old(&b, r) : ERR_CORRUPT;
        if (e) {
            return e;
        }
    }
    return e == ERR_CUT ? ERR_OK : e; // producers may fill up their buffer with a part of a message
}

int16_t plog_from_old(struct slice messages, struct buf *out, enum kbatch_codec *codec,
                      size_t *unpacked)
{
    struct upgrade u = {.out = out};
    struct reader r = {.each = put_new, .ctx = &u};
    size_t from = out->n;
    *codec = KBATCH_PLAIN;
    enum err e = take_sent(messages, &r, codec);
    *unpacked = r.unpacked;
    if (!e) {
        kbatch_end(&u.maker);
        return KERR_NONE;
    }
    out->n = from;
    return e == ERR_INVALID ? KERR_INVALID_RECORD
           : e == ERR_LIMIT ? KERR_MESSAGE_TOO_LARGE
                            : KERR_CORRUPT_MESSAGE;
}

// ---- from a log

struct stored {
    struct kbatch header;
    struct buf records;
    int64_t from;
    bool disordered;
};

static bool put_stored(void *ctx, const struct message *m)
{
    struct stored *s = ctx;
    struct kbatch *h = &s->header;
    if (m->offset < s->from) {
        return true;
    }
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
    return true;
}

static enum err upgrade(const struct kbatch *b, int64_t from, enum kbatch_codec codec,
                        struct buf *out)
{
    struct stored s = {.from = from,
                       .header = {.leader_epoch = -1,
                                  .max_timestamp = -1,
                                  .producer_id = -1,
                                  .producer_epoch = -1,
                                  .base_sequence = -1}};
    enum err e = each_old(b, &(struct reader){.each = put_stored, .ctx = &s});
    if (!e && (s.disordered || !s.header.count || s.header.base_offset < 0 ||
               kbatch_last_offset(&s.header) != b->base_offset)) {
        e = ERR_MALFORMED;
    }
    struct buf packed = {0};
    if (!e && codec) {
        plog_pack(codec, buf_slice(&s.records), &packed);
        s.header.attributes = (int16_t)(s.header.attributes | (int16_t)codec);
    }
    if (!e) {
        kbatch_encode(out, &s.header, buf_slice(codec ? &packed : &s.records));
    }
    buf_fini(&packed);
    buf_fini(&s.records);
    return e;
}

enum err plog_upgrade(const struct kbatch *b, struct buf *out)
{
    return upgrade(b, INT64_MIN, KBATCH_PLAIN, out);
}

enum err plog_convert(const struct kbatch *b, int64_t from, struct buf *out)
{
    return upgrade(b, from, old_codec(b), out);
}

static bool note_first(void *offset, const struct message *m)
{
    *(int64_t *)offset = m->offset;
    return false;
}

int64_t plog_first_offset(const struct kbatch *b)
{
    int64_t first = b->base_offset;
    if (b->magic < KBATCH_MAGIC) {
        (void)each_old(b, &(struct reader){.each = note_first, .ctx = &first});
    }
    return first >= 0 && first < b->base_offset ? first : b->base_offset;
}

// ---- to a consumer

struct downgrade {
    struct buf *out;
    size_t start, max; // where its messages begin in *out; their size
    int64_t from;
    int8_t format;
};

// Removes the message at position `at` again if it exceeds the size limit and is not the first.
static bool keep(const struct downgrade *d, size_t at)
{
    bool fits = at == d->start || d->out->n - d->start <= d->max;
    d->out->n = fits ? d->out->n : at;
    return fits;
}

static bool put_old(void *ctx, const struct message *m)
{
    struct downgrade *d = ctx;
    if (m->offset < d->from) {
        return true;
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
    return keep(d, at);
}

enum err plog_to_old(struct slice batches, int8_t format, int64_t from, size_t max, struct buf *out,
                     size_t *unpacked)
{
    struct downgrade d = {.out = out, .start = out->n, .max = max, .from = from, .format = format};
    struct reader r = {.each = put_old, .ctx = &d};
    enum err e = ERR_OK;
    struct kbatch b;
    while (batches.n && !e && !r.stopped && !(e = kbatch_next(&batches, &b))) {
        if (b.magic <= format) {
            buf_put_slice(out, b.bytes);
            r.stopped = !keep(&d, out->n - b.bytes.n);
        } else if (!kbatch_crc_is_valid(&b)) {
            e = ERR_CORRUPT; // the new checksums would hide it
        } else if (!(b.attributes & KBATCH_CONTROL)) {
            e = b.magic < KBATCH_MAGIC ? each_old(&b, &r) : each_new(&b, &r);
        }
        r.stopped |= out->n > d.start && r.unpacked > KLIMIT_FETCH_BYTES;
    }
    *unpacked = r.unpacked;
    return out->n > d.start ? ERR_OK : e; // the consumer gets the error when it fetches that batch
}
