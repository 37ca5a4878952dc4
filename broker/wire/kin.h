// SPDX-License-Identifier: Apache-2.0
//
// struct kin: reads Kafka's encodings from bytes that somebody else owns. The error is sticky: a
// flat list of gets, one check at the end; after an error every get returns zero or null. Integers
// are big-endian; varints have seven bits per byte, the lowest first, and signed ones are zigzag.
#pragma once

#include "base/buf.h"
#include "base/endian.h"
#include "base/err.h"
#include "base/slice.h"

struct kin {
    const uint8_t *p, *end;
    enum err err; // ERR_OK, ERR_CUT, ERR_MALFORMED, ERR_LIMIT
};

static inline struct kin kin_of(struct slice s)
{
    const uint8_t *p = s.p ? s.p : (const uint8_t *)"";
    return (struct kin){p, p + s.n, ERR_OK};
}

static inline size_t kin_left(const struct kin *in)
{
    return (size_t)(in->end - in->p);
}

static inline void kin_fail(struct kin *in, enum err e)
{
    if (!in->err) {
        in->err = e;
    }
    in->p = in->end;
}

static inline const uint8_t *kin_take(struct kin *in, size_t n)
{
    if (kin_left(in) < n) {
        kin_fail(in, ERR_CUT);
        return NULL;
    }
    const uint8_t *p = in->p;
    in->p += n;
    return p;
}

static inline int8_t kin_i8(struct kin *in)
{
    const uint8_t *p = kin_take(in, 1);
    return p ? (int8_t)*p : 0;
}

static inline int16_t kin_i16(struct kin *in)
{
    const uint8_t *p = kin_take(in, 2);
    return p ? (int16_t)be16_get(p) : 0;
}

static inline int32_t kin_i32(struct kin *in)
{
    const uint8_t *p = kin_take(in, 4);
    return p ? (int32_t)be32_get(p) : 0;
}

static inline int64_t kin_i64(struct kin *in)
{
    const uint8_t *p = kin_take(in, 8);
    return p ? (int64_t)be64_get(p) : 0;
}

// At most ten bytes, as 64 bits need. A value above `max` fails.
static inline uint64_t kin_varuint(struct kin *in, uint64_t max)
{
    uint64_t v = 0;
    for (unsigned shift = 0; shift < 70; shift += 7) {
        const uint8_t *p = kin_take(in, 1);
        if (!p) {
            return 0;
        }
        if (shift == 63 && *p > 1) {
            break;
        }
        v |= (uint64_t)(*p & 0x7f) << shift;
        if (!(*p & 0x80)) {
            if (v <= max) {
                return v;
            }
            break;
        }
    }
    kin_fail(in, ERR_MALFORMED);
    return 0;
}

static inline int64_t kin_varlong(struct kin *in)
{
    uint64_t v = kin_varuint(in, UINT64_MAX);
    return (int64_t)(v >> 1) ^ -(int64_t)(v & 1);
}

static inline int32_t kin_varint(struct kin *in)
{
    uint64_t v = kin_varuint(in, UINT32_MAX);
    return (int32_t)((int64_t)(v >> 1) ^ -(int64_t)(v & 1));
}

// A string or bytes behind their length; -1 is null, other negative lengths fail.
static inline struct slice kin_bytes_of(struct kin *in, int64_t n)
{
    if (n < 0) {
        if (n != -1) {
            kin_fail(in, ERR_MALFORMED);
        }
        return SLICE_NULL;
    }
    const uint8_t *p = kin_take(in, (size_t)n);
    return p ? slice_of(p, (size_t)n) : SLICE_NULL;
}

static inline struct slice kin_str(struct kin *in)
{
    return kin_bytes_of(in, kin_i16(in));
}

static inline struct slice kin_bytes(struct kin *in)
{
    return kin_bytes_of(in, kin_i32(in));
}

// ---- writing

static inline void kout_i16(struct buf *b, int16_t v)
{
    be16_put(buf_reserve(b, 2), (uint16_t)v);
}

static inline void kout_varuint(struct buf *b, uint64_t v)
{
    while (v > 0x7f) {
        buf_put_u8(b, (uint8_t)(v | 0x80));
        v >>= 7;
    }
    buf_put_u8(b, (uint8_t)v);
}

static inline void kout_varlong(struct buf *b, int64_t v)
{
    kout_varuint(b, ((uint64_t)v << 1) ^ (uint64_t)(v >> 63));
}

static inline void kout_str(struct buf *b, struct slice s)
{
    must(s.n <= INT16_MAX);
    kout_i16(b, s.p ? (int16_t)s.n : -1);
    buf_put_slice(b, s);
}

static inline void kout_bytes(struct buf *b, struct slice s)
{
    buf_put_i32(b, s.p ? (int32_t)s.n : -1);
    buf_put_slice(b, s);
}
