// SPDX-License-Identifier: Apache-2.0
//
// The header has fixed places, so it is read and patched where it lies.
#include "broker/wire/batch.h"

#include "base/crc32c.h"
#include "base/hash.h"
#include "base/must.h"

enum {
    AT_LENGTH = 8,
    AT_EPOCH = 12,
    AT_MAGIC = 16,
    AT_SUM = 17,
    AT_ATTRIBUTES = 21,
    AT_LAST_DELTA = 23,
    AT_BASE_TIMESTAMP = 27,
    AT_MAX_TIMESTAMP = 35,
    AT_PRODUCER = 43,
    AT_PRODUCER_EPOCH = 51,
    AT_SEQUENCE = 53,
    AT_COUNT = 57,
    OLD_HEADER = 17, // of formats 0 and 1, as far as the magic
    AT_OLD_SUM = 12,
    AT_OLD_TIMESTAMP = 18
};

// The shortest batch of each format.
static const int32_t header_of[] = {26, 34, KBATCH_HEADER};

static void read_header(struct kbatch *b, const uint8_t *p)
{
    b->leader_epoch = (int32_t)be32_get(p + AT_EPOCH);
    b->crc = be32_get(p + AT_SUM);
    b->attributes = (int16_t)be16_get(p + AT_ATTRIBUTES);
    b->last_delta = (int32_t)be32_get(p + AT_LAST_DELTA);
    b->base_timestamp = (int64_t)be64_get(p + AT_BASE_TIMESTAMP);
    b->max_timestamp = (int64_t)be64_get(p + AT_MAX_TIMESTAMP);
    b->producer_id = (int64_t)be64_get(p + AT_PRODUCER);
    b->producer_epoch = (int16_t)be16_get(p + AT_PRODUCER_EPOCH);
    b->base_sequence = (int32_t)be32_get(p + AT_SEQUENCE);
    b->count = (int32_t)be32_get(p + AT_COUNT);
    b->records = slice_skip(b->bytes, KBATCH_HEADER);
}

enum err kbatch_peek(struct slice in, struct kbatch *b)
{
    if (in.n < OLD_HEADER) {
        return ERR_CUT;
    }
    const uint8_t *p = in.p;
    int32_t length = (int32_t)be32_get(p + AT_LENGTH);
    int8_t magic = (int8_t)p[AT_MAGIC];
    if (magic < 0 || magic > KBATCH_MAGIC || length < header_of[magic] - KBATCH_LENGTH_AT) {
        return ERR_MALFORMED;
    }
    if (in.n < (size_t)header_of[magic]) {
        return ERR_CUT;
    }
    *b = (struct kbatch){.base_offset = (int64_t)be64_get(p),
                         .leader_epoch = -1,
                         .magic = magic,
                         .base_timestamp = -1,
                         .max_timestamp = -1,
                         .producer_id = -1,
                         .base_sequence = -1,
                         .bytes = slice_of(p, (size_t)length + KBATCH_LENGTH_AT)};
    if (magic == KBATCH_MAGIC) {
        read_header(b, p);
    } else if (magic == 1) {
        b->base_timestamp = b->max_timestamp = (int64_t)be64_get(p + AT_OLD_TIMESTAMP);
    }
    return ERR_OK;
}

enum err kbatch_next(struct slice *in, struct kbatch *b)
{
    enum err e = kbatch_peek(*in, b);
    if (e) {
        return e;
    }
    if (b->bytes.n > in->n) {
        return ERR_CUT;
    }
    *in = slice_skip(*in, b->bytes.n);
    return ERR_OK;
}

static uint32_t sum_of(const uint8_t *batch, size_t n)
{
    return crc32c(0, slice_of(batch + KBATCH_SUMMED_AT, n - KBATCH_SUMMED_AT));
}

bool kbatch_crc_is_valid(const struct kbatch *b)
{
    if (b->magic < KBATCH_MAGIC) {
        struct slice summed = slice_skip(b->bytes, AT_MAGIC);
        return hash_crc32(HASH_CRC_INIT, summed) == be32_get(b->bytes.p + AT_OLD_SUM);
    }
    return sum_of(b->bytes.p, b->bytes.n) == b->crc;
}

void kbatch_assign_offset(uint8_t *batch, int64_t base_offset, int32_t leader_epoch)
{
    be64_put(batch, (uint64_t)base_offset);
    be32_put(batch + AT_EPOCH, (uint32_t)leader_epoch);
}

void kbatch_stamp(uint8_t *batch, size_t n, int16_t attributes, int64_t max_timestamp)
{
    be16_put(batch + AT_ATTRIBUTES, (uint16_t)attributes);
    be64_put(batch + AT_MAX_TIMESTAMP, (uint64_t)max_timestamp);
    be32_put(batch + AT_SUM, sum_of(batch, n));
}

static void put_producer(uint8_t *batch, int64_t id, int16_t epoch, int32_t sequence)
{
    be64_put(batch + AT_PRODUCER, (uint64_t)id);
    be16_put(batch + AT_PRODUCER_EPOCH, (uint16_t)epoch);
    be32_put(batch + AT_SEQUENCE, (uint32_t)sequence);
}

void kbatch_drop_producer(uint8_t *batch, size_t n)
{
    put_producer(batch, -1, -1, -1);
    be32_put(batch + AT_SUM, sum_of(batch, n));
}

uint32_t kbatch_crc_with_producer(const struct kbatch *b, const struct kbatch *other)
{
    uint8_t header[KBATCH_HEADER];
    memcpy(header, b->bytes.p, sizeof(header));
    put_producer(header, other->producer_id, other->producer_epoch, other->base_sequence);
    return crc32c(sum_of(header, sizeof(header)), b->records);
}

void kbatch_encode(struct buf *out, const struct kbatch *b, struct slice records)
{
    size_t at = out->n, n = KBATCH_HEADER + records.n;
    uint8_t *p = buf_reserve(out, KBATCH_HEADER);
    be64_put(p, (uint64_t)b->base_offset);
    be32_put(p + AT_LENGTH, (uint32_t)(n - KBATCH_LENGTH_AT));
    be32_put(p + AT_EPOCH, (uint32_t)b->leader_epoch);
    p[AT_MAGIC] = KBATCH_MAGIC;
    be16_put(p + AT_ATTRIBUTES, (uint16_t)b->attributes);
    be32_put(p + AT_LAST_DELTA, (uint32_t)b->last_delta);
    be64_put(p + AT_BASE_TIMESTAMP, (uint64_t)b->base_timestamp);
    be64_put(p + AT_MAX_TIMESTAMP, (uint64_t)b->max_timestamp);
    be64_put(p + AT_PRODUCER, (uint64_t)b->producer_id);
    be16_put(p + AT_PRODUCER_EPOCH, (uint16_t)b->producer_epoch);
    be32_put(p + AT_SEQUENCE, (uint32_t)b->base_sequence);
    be32_put(p + AT_COUNT, (uint32_t)b->count);
    buf_put_slice(out, records);
    be32_put(out->p + at + AT_SUM, sum_of(out->p + at, n));
}

// ---- records

void krecord_next(struct kin *in, struct krecord *r)
{
    *r = (struct krecord){0};
    int32_t length = kin_varint(in);
    if (length < 0) {
        kin_fail(in, ERR_MALFORMED);
    }
    const uint8_t *p = kin_take(in, in->err ? 0 : (size_t)length);
    if (in->err) {
        return;
    }
    struct kin body = kin_of(slice_of(p, (size_t)length));
    kin_i8(&body); // attributes: none are defined
    r->timestamp_delta = kin_varlong(&body);
    r->offset_delta = kin_varint(&body);
    r->key = kin_bytes_of(&body, kin_varint(&body));
    r->value = kin_bytes_of(&body, kin_varint(&body));
    r->headers_n = kin_varint(&body);
    r->headers = slice_of(body.p, kin_left(&body));
    for (int32_t i = 0; i < r->headers_n && !body.err; i++) {
        if (!kin_bytes_of(&body, kin_varint(&body)).p) {
            kin_fail(&body, ERR_MALFORMED); // a header has a key
        }
        kin_bytes_of(&body, kin_varint(&body));
    }
    if (body.err || kin_left(&body) || r->headers_n < 0) {
        kin_fail(in, ERR_MALFORMED);
    }
}

// ---- making a batch

void kbatch_begin(struct kbatch_builder *m, struct buf *b, int16_t attributes, int64_t now_ms)
{
    *m = (struct kbatch_builder){
        .b = b, .at = b->n, .base_timestamp = now_ms, .max_timestamp = now_ms};
    uint8_t *p = buf_reserve(b, KBATCH_HEADER);
    memset(p, 0, KBATCH_HEADER);
    p[AT_MAGIC] = KBATCH_MAGIC;
    be16_put(p + AT_ATTRIBUTES, (uint16_t)attributes);
    be64_put(p + AT_BASE_TIMESTAMP, (uint64_t)now_ms);
    kbatch_set_producer(m, -1, -1, -1);
}

static void put_bytes(struct buf *b, struct slice s)
{
    kout_varlong(b, s.p ? (int64_t)s.n : -1);
    buf_put_slice(b, s);
}

static size_t number_size(int64_t v)
{
    uint64_t zigzag = ((uint64_t)v << 1) ^ (uint64_t)(v >> 63);
    return (size_t)(63 - __builtin_clzll(zigzag | 1)) / 7 + 1;
}

void krecord_encode(struct buf *out, const struct krecord *r)
{
    size_t n = 1 + number_size(r->timestamp_delta) + number_size(r->offset_delta) +
               number_size((int64_t)r->key.n) + r->key.n + number_size((int64_t)r->value.n) +
               r->value.n + number_size(r->headers_n) + r->headers.n;
    kout_varlong(out, (int64_t)n);
    buf_put_u8(out, 0);
    kout_varlong(out, r->timestamp_delta);
    kout_varlong(out, r->offset_delta);
    put_bytes(out, r->key);
    put_bytes(out, r->value);
    kout_varlong(out, r->headers_n);
    buf_put_slice(out, r->headers);
}

void kbatch_put(struct kbatch_builder *m, struct slice key, struct slice value, int64_t now_ms)
{
    // Clients may send any times; their sum is right again when a reader adds them.
    struct krecord r = {.timestamp_delta =
                            (int64_t)((uint64_t)now_ms - (uint64_t)m->base_timestamp),
                        .offset_delta = m->count++,
                        .key = key,
                        .value = value};
    krecord_encode(m->b, &r);
    m->max_timestamp = now_ms > m->max_timestamp ? now_ms : m->max_timestamp;
}

void kbatch_set_producer(struct kbatch_builder *m, int64_t id, int16_t epoch, int32_t sequence)
{
    put_producer(m->b->p + m->at, id, epoch, sequence);
}

void kbatch_end(struct kbatch_builder *m)
{
    must(m->count > 0);
    uint8_t *p = m->b->p + m->at;
    size_t n = m->b->n - m->at;
    be32_put(p + AT_LENGTH, (uint32_t)(n - KBATCH_LENGTH_AT));
    be32_put(p + AT_LAST_DELTA, (uint32_t)m->count - 1);
    be64_put(p + AT_MAX_TIMESTAMP, (uint64_t)m->max_timestamp);
    be32_put(p + AT_COUNT, (uint32_t)m->count);
    be32_put(p + AT_SUM, sum_of(p, n));
}
