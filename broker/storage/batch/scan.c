// SPDX-License-Identifier: Apache-2.0
//
// Every record that a producer sends passes through this file. plog_scan_next() takes any record,
// and plog_scan_usual() is the short way for those that need none of its care.
#include "broker/storage/batch/scan.h"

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
    r->length = take_number(s, VARINT_MAX);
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
    if (headers != 0 || position(s) - start != (uint64_t)r->length) {
        fail(s, ERR_MALFORMED);
    }
    return !s->in.err;
}

// ---- the usual records

enum {
    SHORT_MAX = 3,            // bytes of a number
    AHEAD = 4 * SHORT_MAX + 1 // what is read before a bound is checked
};
#define NOT_SHORT INT32_MIN

static inline int32_t take_short(const uint8_t **at)
{
    const uint8_t *p = *at;
    uint32_t v = p[0];
    *at = p + 1;
    if (v >= 0x80) {
        v = (v & 0x7f) | (uint32_t)p[1] << 7;
        *at = p + 2;
        if (p[1] >= 0x80) {
            v = (v & 0x3fff) | (uint32_t)p[2] << 14;
            *at = p + 3;
            if (p[2] >= 0x80) {
                return NOT_SHORT;
            }
        }
    }
    return (int32_t)(v >> 1) ^ -(int32_t)(v & 1);
}

// Passes n bytes, or none for -1. At least one more byte of the record must follow, or with
// `may_end` none.
static inline bool pass(const uint8_t **at, int32_t n, const uint8_t *end, bool may_end)
{
    ptrdiff_t bytes = n > 0 ? n : 0;
    if (n < -1 || end - *at < bytes + !may_end) {
        return false;
    }
    *at += bytes;
    return true;
}

// What follows the length of the key.
static inline bool is_usual_rest(const uint8_t *p, int32_t key, const uint8_t *end)
{
    if (!pass(&p, key, end, false)) {
        return false;
    }
    int32_t value = take_short(&p);
    int32_t headers = pass(&p, value, end, false) ? take_short(&p) : -1;
    for (; headers > 0 && p < end; headers--) {
        int32_t name = take_short(&p);
        if (name < 0 || !pass(&p, name, end, false)) {
            return false;
        }
        value = take_short(&p);
        if (!pass(&p, value, end, true)) {
            return false;
        }
    }
    return headers == 0 && p == end;
}

struct plog_usual plog_scan_usual(const struct plog_scan *s, int32_t index, int32_t count)
{
    struct plog_usual u = {0, INT64_MAX, INT64_MIN, true, s->in.p};
    while (index + u.n < count && !s->in.err && s->in.end - u.end >= AHEAD) {
        const uint8_t *p = u.end;
        int32_t length = take_short(&p);
        if (length <= 0 || s->in.end - p < length + SHORT_MAX) { // a number may begin at its end
            break;
        }
        const uint8_t *end = p++ + length; // the attributes are passed
        int32_t delta = take_short(&p), offset_delta = take_short(&p), key = take_short(&p);
        if (delta == NOT_SHORT || offset_delta != index + u.n || !is_usual_rest(p, key, end)) {
            break;
        }
        u.least_delta = delta < u.least_delta ? delta : u.least_delta;
        u.most_delta = delta > u.most_delta ? delta : u.most_delta;
        u.all_have_keys &= key >= 0;
        u.end = end;
        u.n++;
    }
    return u;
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
