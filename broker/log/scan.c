// SPDX-License-Identifier: Apache-2.0
//
// Every record that a producer sends passes through plog_scan_next(), so its usual path is a few
// comparisons for each field.
#include "broker/log/scan.h"

enum {
    VARINT_MAX = 5, // bytes; Java's consumers refuse a longer one even if its value is small
    VARLONG_MAX = 10,
    WINDOW_KEPT_MAX = 4 * 1024 * 1024
};

void plog_scan_fini(struct plog_scan *s)
{
    plog_unpacker_fini(&s->unpacker);
    buf_fini(&s->window);
}

void plog_scan_begin(struct plog_scan *s, const struct kbatch *b, uint64_t max)
{
    s->more = kbatch_codec(b) != KBATCH_PLAIN;
    s->in = kin_of(s->more ? SLICE_NULL : b->records);
    s->seen = kin_left(&s->in);
    s->max = max;
    if (s->more) {
        plog_unpacker_begin(&s->unpacker, kbatch_codec(b), b->records);
    }
}

static void fail(struct plog_scan *s, enum err e)
{
    kin_fail(&s->in, e);
    s->more = false;
}

// Replaces the bytes at hand, all of which were taken, by the next ones. False: there are none.
static bool refill(struct plog_scan *s)
{
    while (s->more) {
        buf_clear(&s->window);
        enum err e = plog_unpacker_next(&s->unpacker, (size_t)(s->max - s->seen), &s->window);
        s->seen += s->window.n;
        s->more = !s->unpacker.ended;
        if (e || s->seen > s->max) {
            fail(s, e ? e : ERR_LIMIT);
        } else if (s->window.n) {
            s->in = kin_of(buf_slice(&s->window));
            return true;
        }
    }
    return false;
}

static uint64_t position(const struct plog_scan *s)
{
    return s->seen - kin_left(&s->in);
}

static void skip_across(struct plog_scan *s, uint64_t n)
{
    while (n > kin_left(&s->in)) {
        n -= kin_left(&s->in);
        s->in.p = s->in.end;
        if (!refill(s)) {
            fail(s, ERR_CUT);
            return;
        }
    }
    s->in.p += n;
}

static inline void skip(struct plog_scan *s, uint64_t n)
{
    if (n <= kin_left(&s->in)) {
        s->in.p += n;
    } else {
        skip_across(s, n);
    }
}

static uint64_t take_long_number(struct plog_scan *s, int bytes_max)
{
    uint8_t bytes[VARLONG_MAX];
    size_t n = 0;
    while (n < (size_t)bytes_max && (n == 0 || (bytes[n - 1] & 0x80)) &&
           (kin_left(&s->in) || refill(s))) {
        bytes[n++] = *s->in.p++;
    }
    struct kin in = kin_of(slice_of(bytes, n));
    uint64_t v = kin_varuint(&in, bytes_max == VARINT_MAX ? UINT32_MAX : UINT64_MAX);
    if (in.err) {
        fail(s, in.err);
    }
    return v;
}

static inline int64_t take_number(struct plog_scan *s, int bytes_max)
{
    const uint8_t *p = s->in.p;
    uint64_t v;
    if (p != s->in.end && p[0] < 0x80) {
        v = p[0];
        s->in.p = p + 1;
    } else if (s->in.end - p > 1 && p[1] < 0x80) {
        v = (uint64_t)(p[0] & 0x7f) | (uint64_t)p[1] << 7;
        s->in.p = p + 2;
    } else {
        v = take_long_number(s, bytes_max);
    }
    return (int64_t)(v >> 1) ^ -(int64_t)(v & 1);
}

// A key or a value behind its length. Returns false if it is null.
static inline bool skip_bytes(struct plog_scan *s)
{
    int64_t n = take_number(s, VARINT_MAX);
    if (n >= 0) {
        skip(s, (uint64_t)n);
    } else if (n != -1) {
        fail(s, ERR_MALFORMED);
    }
    return n >= 0;
}

bool plog_scan_next(struct plog_scan *s, struct plog_scanned *r)
{
    int64_t length = take_number(s, VARINT_MAX);
    uint64_t start = position(s);
    skip(s, 1); // attributes: none are defined
    r->timestamp_delta = take_number(s, VARLONG_MAX);
    r->offset_delta = (int32_t)take_number(s, VARINT_MAX);
    r->has_key = skip_bytes(s);
    skip_bytes(s);
    int64_t headers = take_number(s, VARINT_MAX);
    for (; headers > 0 && !s->in.err && skip_bytes(s); headers--) { // a header has a key
        skip_bytes(s);
    }
    if (headers != 0 || position(s) - start != (uint64_t)length) {
        fail(s, ERR_MALFORMED);
    }
    return !s->in.err;
}

enum err plog_scan_end(struct plog_scan *s)
{
    if (kin_left(&s->in) || refill(s)) {
        fail(s, ERR_MALFORMED);
    }
    if (s->window.cap > WINDOW_KEPT_MAX) {
        buf_fini(&s->window);
    }
    return s->in.err;
}
