// SPDX-License-Identifier: Apache-2.0
//
// Amazon's XML is so regular that a search for tags reads it: the elements that count have no
// attributes, and text never contains a "<".
#include "broker/auth/aws/xml.h"

#include "base/hex.h"
#include "base/slice_text.h"

enum { SHOWN_MAX = 240 };

const char *kaws_printable(struct slice text, struct arena *mem)
{
    size_t n = text.n < SHOWN_MAX ? text.n : SHOWN_MAX;
    char *shown = arena_zalloc(mem, n + 1);
    for (size_t i = 0; i < n; i++) {
        shown[i] = (char)(text.p[i] < ' ' || text.p[i] > '~' ? '?' : text.p[i]);
    }
    while (n && shown[n - 1] == '.') {
        shown[--n] = '\0';
    }
    return shown;
}

// ---- times

// Reads the end of a time: "Z", or an offset such as "-08:00".
static bool parse_zone(struct slice text, int64_t *minutes)
{
    enum { LETTERS = 6 };
    int64_t hours;
    *minutes = 0;
    if (text.n < LETTERS || slice_ends_with(text, "Z")) {
        return slice_ends_with(text, "Z");
    }
    uint8_t sign = text.p[text.n - LETTERS];
    text = slice_skip(text, text.n - LETTERS + 1);
    if (!slice_number(slice_cut(&text, ':'), 23, &hours) || !slice_number(text, 59, minutes)) {
        return false;
    }
    *minutes = (sign == '-' ? -1 : 1) * (hours * 60 + *minutes);
    return sign == '-' || sign == '+';
}

bool kaws_time_parse(struct slice text, struct wall *t)
{
    static const struct {
        char after;
        int64_t max;
    } fields[] = {{'-', 9999}, {'-', 12}, {'T', 31}, {':', 23}, {':', 59}};
    int64_t v[5], second, zone;
    for (size_t i = 0; i < 5; i++) {
        if (!text.n || !slice_number(slice_cut(&text, fields[i].after), fields[i].max, &v[i])) {
            return false;
        }
    }
    if (text.n < 3 || !slice_number(slice_head(text, 2), 60, &second) || v[0] <= 1971 ||
        !parse_zone(text, &zone)) {
        return false;
    }
    // Years are counted from March, as in calendar_of().
    int64_t year = v[0] - (v[1] <= 2), month = (v[1] + 9) % 12;
    int64_t day =
        year * 365 + year / 4 - year / 100 + year / 400 + (153 * month + 2) / 5 + v[2] - 1 - 719468;
    t->ms = (((day * 24 + v[3]) * 60 + v[4] - zone) * 60 + second) * 1000;
    return true;
}

// ---- elements

struct slice kaws_take_until(struct slice *rest, const char *opening, const char *name)
{
    struct slice start = slice_str(opening), word = slice_str(name);
    size_t n = start.n + word.n + 1;
    for (size_t at = 0; rest->p && at + n <= rest->n; at++) {
        const uint8_t *p = rest->p + at;
        if (*p == '<' && p[n - 1] == '>' && memcmp(p, start.p, start.n) == 0 &&
            memcmp(p + start.n, word.p, word.n) == 0) {
            struct slice before = slice_head(*rest, at);
            *rest = slice_skip(*rest, at + n);
            return before;
        }
    }
    return SLICE_NULL;
}

struct slice kaws_take_element(struct slice *rest, const char *name)
{
    return kaws_take_until(rest, "<", name).p ? kaws_take_until(rest, "</", name) : SLICE_NULL;
}

bool kaws_has_element(struct slice xml, const char *name)
{
    return kaws_take_until(&xml, "</", name).p;
}

// Servers escape only characters of ASCII. -1: it is another entity.
static int64_t character_of(struct slice entity)
{
    static const char *const names[] = {"amp", "lt", "gt", "quot", "apos"};
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        if (slice_eq_str(entity, names[i])) {
            return "&<>\"'"[i];
        }
    }
    int64_t c = -1;
    if (slice_has_prefix(entity, SLICE_LIT("#x"))) {
        c = hex_number(slice_skip(entity, 2));
    } else if (slice_has_prefix(entity, SLICE_LIT("#"))) {
        c = slice_number_or(slice_skip(entity, 1), INT32_MAX, -1);
    }
    return c > 127 ? -1 : c;
}

struct slice kaws_element(struct slice xml, const char *name, struct arena *mem)
{
    struct slice rest = kaws_take_element(&xml, name);
    if (!rest.p) {
        return SLICE_NULL;
    }
    uint8_t *text = arena_alloc(mem, rest.n + 1);
    size_t n = 0;
    while (rest.n) {
        int64_t c = rest.p[0];
        rest = slice_skip(rest, 1);
        c = c == '&' ? character_of(slice_cut(&rest, ';')) : c;
        if (c <= 0) {
            return SLICE_NULL;
        }
        text[n++] = (uint8_t)c;
    }
    text[n] = '\0';
    return slice_of(text, n);
}
