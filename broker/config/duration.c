// SPDX-License-Identifier: Apache-2.0
#include "broker/config/duration.h"

enum { DIGITS_MAX = 18 };

// Takes the character off the text if it is next, in either case.
static bool take(struct slice *text, uint8_t c)
{
    bool is_letter = c >= 'A' && c <= 'Z';
    bool is_next = text->n && (text->p[0] == c || (is_letter && text->p[0] == (c | 0x20)));
    *text = slice_skip(*text, is_next);
    return is_next;
}

static int take_sign(struct slice *text)
{
    return take(text, '+') || !take(text, '-') ? 1 : -1;
}

// Returns the number of digits.
static int take_digits(struct slice *text, int64_t *v)
{
    int n = 0;
    for (*v = 0; text->n && text->p[0] >= '0' && text->p[0] <= '9' && n < DIGITS_MAX; n++) {
        *v = *v * 10 + (text->p[0] - '0');
        *text = slice_skip(*text, 1);
    }
    return n;
}

static int64_t take_fraction_ms(struct slice *text)
{
    int64_t v;
    int n = take_digits(text, &v);
    for (; n < 3; n++) {
        v *= 10;
    }
    for (; n > 3; n--) {
        v /= 10;
    }
    return v;
}

// Adds a number with this unit to *sum if it is next. Otherwise, or if the sum would overflow, the
// text stays as it is.
static bool take_part(struct slice *text, uint8_t unit, int64_t unit_ms, int64_t *sum)
{
    struct slice rest = *text;
    int64_t v, fraction_ms = 0;
    int sign = take_sign(&rest);
    bool is_number = take_digits(&rest, &v) > 0;
    if (unit == 'S' && (take(&rest, '.') || take(&rest, ','))) {
        fraction_ms = take_fraction_ms(&rest);
    }
    if (!is_number || !take(&rest, unit) || v > INT64_MAX / 8 / unit_ms) {
        return false;
    }
    *sum += sign * (v * unit_ms + fraction_ms);
    *text = rest;
    return true;
}

bool kduration_read(struct slice text, int64_t *ms)
{
    int64_t sum = 0;
    int sign = take_sign(&text);
    if (!take(&text, 'P')) {
        return false;
    }
    bool has_part = take_part(&text, 'D', 86400000, &sum);
    if (take(&text, 'T')) {
        has_part = take_part(&text, 'H', 3600000, &sum);
        has_part |= take_part(&text, 'M', 60000, &sum);
        has_part |= take_part(&text, 'S', 1000, &sum);
    }
    if (!has_part || text.n || sign * sum < 0) {
        return false;
    }
    *ms = sign * sum;
    return true;
}
