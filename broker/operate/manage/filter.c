// SPDX-License-Identifier: Apache-2.0
//
// To ignore the case, both sides are folded to lower case, which never changes their length.
// A quick test with vectors comes first, and spares most bytes both the folding and memmem().
#define _GNU_SOURCE // memmem
#include "broker/operate/manage/filter.h"

#include "base/give_way.h"
#include "base/utf8.h"

enum { WINDOW = 16 * KFILTER_TEXT_MAX }; // bytes that are folded and searched at a time
enum { PROBES_MAX = 48 };                // bytes of the text that the quick test compares

typedef uint8_t vector __attribute__((vector_size(16)));

// ---- folding

static uint64_t fold_word(uint64_t w)
{
    const uint64_t each = 0x0101010101010101, low = w & 0x7f * each;
    uint64_t from_a = low + (0x80 - 'A') * each, behind_z = low + (0x7f - 'Z') * each;
    return w | (from_a & ~behind_z & ~w & 0x80 * each) >> 2;
}

// For the characters of two bytes.
static unsigned fold_letter(unsigned c)
{
    // In a range with the step 2, capitals and small letters alternate.
    static const struct {
        uint16_t first, last, step, to;
    } ranges[] = {{0x48a, 0x4be, 2, 0x48b}, {0x410, 0x42f, 1, 0x430}, {0x400, 0x40f, 1, 0x450},
                  {0x3c2, 0x3c2, 1, 0x3c3}, {0x391, 0x3ab, 1, 0x3b1}, {0x38e, 0x38f, 1, 0x3cd},
                  {0x38c, 0x38c, 1, 0x3cc}, {0x388, 0x38a, 1, 0x3ad}, {0x386, 0x386, 1, 0x3ac},
                  {0x1f8, 0x21e, 2, 0x1f9}, {0x179, 0x17d, 2, 0x17a}, {0x178, 0x178, 1, 0xff},
                  {0x14a, 0x176, 2, 0x14b}, {0x139, 0x147, 2, 0x13a}, {0x132, 0x136, 2, 0x133},
                  {0x100, 0x12e, 2, 0x101}, {0xd8, 0xde, 1, 0xf8},    {0xc0, 0xd6, 1, 0xe0}};
    for (size_t i = 0; i < sizeof(ranges) / sizeof(*ranges); i++) {
        if (c >= ranges[i].first) {
            unsigned at = c - ranges[i].first;
            return c <= ranges[i].last && at % ranges[i].step == 0 ? ranges[i].to + at : c;
        }
    }
    return c;
}

static void fold_wide(uint8_t *p, size_t n)
{
    for (size_t i = 0; i + 1 < n; i++) {
        if ((p[i] & 0xe0) == 0xc0 && (p[i + 1] & 0xc0) == 0x80) {
            unsigned c = fold_letter((p[i] & 0x1fu) << 6 | (p[i + 1] & 0x3fu));
            p[i++] = (uint8_t)(0xc0 | c >> 6);
            p[i] = (uint8_t)(0x80 | (c & 0x3f));
        }
    }
}

// Returns the bytes as they are compared. `room` is as long as they are.
static const uint8_t *fold(const struct kfilter *f, struct slice s, uint8_t *room)
{
    if (!f->ignores_case) {
        return s.p;
    }
    size_t i = 0;
    for (uint64_t w; i + sizeof(w) <= s.n; i += sizeof(w)) {
        memcpy(&w, s.p + i, sizeof(w));
        w = fold_word(w);
        memcpy(room + i, &w, sizeof(w));
    }
    for (; i < s.n; i++) {
        room[i] = (uint8_t)fold_word(s.p[i]);
    }
    if (f->is_wide) {
        fold_wide(room, s.n);
    }
    return room;
}

// ---- the question

static bool looks_at(const struct kfilter *f, enum kfilter_place place)
{
    return f->place == KFILTER_ALL || f->place == place;
}

bool kfilter_set_place(struct kfilter *f, struct slice name)
{
    static const char *const names[] = {"all", "key", "value", "headers"};
    for (enum kfilter_place place = KFILTER_ALL; place <= KFILTER_HEADERS; place++) {
        if (slice_eq_str(name, names[place])) {
            f->place = place;
            return true;
        }
    }
    return false;
}

static bool is_wide(struct slice s)
{
    bool has_wide = false;
    unsigned c;
    for (size_t n; (n = utf8_decode(s, &c)); s = slice_skip(s, n)) {
        has_wide |= n > 1;
    }
    return has_wide && s.n == 0;
}

static void find_loose_bits(struct kfilter *f)
{
    enum { TWO_BYTES_END = 0x800 };
    uint16_t bits[TWO_BYTES_END] = {0};
    for (unsigned c = 0; c < TWO_BYTES_END; c++) {
        bits[fold_letter(c)] |= (uint16_t)(c ^ fold_letter(c));
    }
    for (size_t i = 0; i < f->n; i++) {
        unsigned c;
        if (f->text[i] >= 'a' && f->text[i] <= 'z') {
            f->loose[i] = 'a' ^ 'A';
        } else if (utf8_decode(slice_of(f->text + i, f->n - i), &c) == 2) {
            f->loose[i] = (uint8_t)(bits[c] >> 6);
            f->loose[i + 1] = bits[c] & 0x3f;
        }
    }
}

bool kfilter_set_text(struct kfilter *f, struct slice text)
{
    if (text.n == 0 || text.n > KFILTER_TEXT_MAX) {
        return false;
    }
    f->n = text.n;
    f->is_wide = is_wide(text);
    memmove(f->text, fold(f, text, f->text), text.n);
    if (f->ignores_case) {
        find_loose_bits(f);
    }
    for (size_t at = 0, i = 0; i < text.n; i++) {
        if (text.p[i] == '=' && looks_at(f, KFILTER_HEADERS)) {
            at = i + 1;
        } else if (i + 1 - at >= f->piece_n) {
            f->piece_at = at;
            f->piece_n = i + 1 - at;
        }
    }
    return true;
}

// ---- matching

// A lane is all ones where its byte may stand for byte `i` of the text.
static inline vector probe(const struct kfilter *f, const uint8_t *p, size_t i)
{
    vector v;
    memcpy(&v, p, sizeof(v));
    return (vector)((v | f->loose[i]) == (uint8_t)(f->text[i] | f->loose[i]));
}

static inline bool has_any(vector v)
{
    uint64_t halves[2];
    memcpy(halves, &v, sizeof(v));
    return halves[0] | halves[1];
}

// Here and below, `at` and `n` name a piece of the text.
static bool may_contain(const struct kfilter *f, struct slice s, size_t at, size_t n)
{
    if (n == 0 || s.n < n - 1 + sizeof(vector)) {
        return s.n >= n;
    }
    const size_t last = s.n - (n - 1) - sizeof(vector), a = n / 2, b = n * 3 / 4, c = n - 1;
    for (size_t start = 0; start < last + sizeof(vector); start += sizeof(vector)) {
        const uint8_t *p = s.p + (start < last ? start : last);
        vector hits = probe(f, p, at) & probe(f, p + a, at + a) & probe(f, p + b, at + b) &
                      probe(f, p + c, at + c);
        for (size_t i = c; has_any(hits); i--) {
            if (i == 0 || n - i > PROBES_MAX) {
                return true;
            }
            hits &= probe(f, p + i - 1, at + i - 1);
        }
    }
    return false;
}

static bool contains(const struct kfilter *f, struct slice s, size_t at, size_t n)
{
    for (uint8_t room[WINDOW];; s = slice_skip(s, WINDOW - n)) {
        struct slice window = slice_head(s, s.n < WINDOW ? s.n : WINDOW);
        bool is_found = may_contain(f, window, at, n) &&
                        memmem(fold(f, window, room), window.n, f->text + at, n);
        if (is_found || window.n == s.n) {
            return is_found;
        }
        give_way();
    }
}

bool kfilter_may_match(const struct kfilter *f, struct slice records)
{
    return contains(f, records, f->piece_at, f->piece_n);
}

static bool matches(const struct kfilter *f, struct slice s)
{
    return (f->is_exact ? s.n == f->n : s.n >= f->n) && contains(f, s, 0, f->n);
}

// Only the bytes around the equals sign are joined.
static bool matches_joined(const struct kfilter *f, struct kmanage_header h)
{
    uint8_t joined[2 * KFILTER_TEXT_MAX + 1];
    size_t left = h.key.n < f->n ? h.key.n : f->n, right = h.value.n < f->n ? h.value.n : f->n;
    memcpy(joined, h.key.p + h.key.n - left, left);
    joined[left] = '=';
    if (right > 0) {
        memcpy(joined + left + 1, h.value.p, right);
    }
    return matches(f, slice_of(joined, left + 1 + right));
}

static bool matches_header(const struct kfilter *f, const struct kmanage_record *r)
{
    struct kin in = kin_of(r->headers);
    for (int32_t i = 0; i < r->headers_n; i++) {
        struct kmanage_header h = kmanage_header_get(&in);
        if (matches(f, h.key) || matches(f, h.value) ||
            (f->piece_n < f->n && matches_joined(f, h))) {
            return true;
        }
    }
    return false;
}

bool kfilter_matches(const struct kfilter *f, const struct kmanage_record *r)
{
    return (looks_at(f, KFILTER_KEY) && matches(f, r->key)) ||
           (looks_at(f, KFILTER_VALUE) && matches(f, r->value)) ||
           (looks_at(f, KFILTER_HEADERS) && matches_header(f, r));
}
