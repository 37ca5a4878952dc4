// SPDX-License-Identifier: Apache-2.0
#include "broker/outbound/decode/main/logical.h"

#include <inttypes.h>
#include <stdio.h>
#include <time.h>

#include "broker/outbound/decode/datum.h"
#include "broker/wire/kin.h"

enum { DAY_S = 86400, DECIMAL_BYTES = 512, SCALE_MAX = 1024 };

#define YEAR_1_S     INT64_C(-62135596800)
#define YEAR_10000_S INT64_C(253402300800)

struct time_type {
    const char *name;
    int64_t per_s; // 0: it counts days
    int digits;
    const char *zone; // NULL: it is a time of day
};

static const struct time_type times[] = {
    {"date", 0, 0, ""},
    {"time-millis", 1000, 3, NULL},
    {"time-micros", 1000000, 6, NULL},
    {"timestamp-millis", 1000, 3, "Z"},
    {"timestamp-micros", 1000000, 6, "Z"},
    {"timestamp-nanos", 1000000000, 9, "Z"},
    {"local-timestamp-millis", 1000, 3, ""},
    {"local-timestamp-micros", 1000000, 6, ""},
    {"local-timestamp-nanos", 1000000000, 9, ""},
};

static bool put_time(struct json *j, const struct time_type *t, int64_t v)
{
    int64_t s, part = 0;
    if (t->per_s) {
        s = v / t->per_s - (v % t->per_s < 0);
        part = (v % t->per_s + t->per_s) % t->per_s;
    } else if (__builtin_mul_overflow(v, DAY_S, &s)) {
        return false;
    }
    struct tm tm;
    bool is_in_range = t->zone ? s >= YEAR_1_S && s < YEAR_10000_S : s >= 0 && s < DAY_S;
    if (!is_in_range || !gmtime_r(&(time_t){s}, &tm)) {
        return false;
    }
    char date[64], clock[64];
    snprintf(date, sizeof(date), "%04d-%02d-%02d", tm.tm_year + 1900, tm.tm_mon + 1, tm.tm_mday);
    snprintf(clock, sizeof(clock), "%02d:%02d:%02d.%0*" PRId64, tm.tm_hour, tm.tm_min, tm.tm_sec,
             t->digits, part);
    if (t->per_s && t->zone) {
        json_fmt(j, NULL, "%sT%s%s", date, clock, t->zone);
    } else {
        json_text(j, NULL, slice_str(t->zone ? date : clock));
    }
    return true;
}

bool logical_put_time(struct json *j, const char *type, int64_t v)
{
    for (size_t i = 0; i < sizeof(times) / sizeof(*times); i++) {
        if (strcmp(type, times[i].name) == 0) {
            return put_time(j, &times[i], v);
        }
    }
    return false;
}

// Divides a big-endian number by ten, and returns the remainder as a digit.
static char take_digit(uint8_t *number, size_t n, bool *is_zero)
{
    unsigned rest = 0;
    *is_zero = true;
    for (size_t i = 0; i < n; i++) {
        rest = rest << 8 | number[i];
        number[i] = (uint8_t)(rest / 10);
        rest %= 10;
        *is_zero &= !number[i];
    }
    return (char)('0' + rest);
}

// The bytes are in two's complement.
static bool put_decimal(struct json *j, struct slice bytes, int64_t scale)
{
    if (!bytes.n || bytes.n > DECIMAL_BYTES || scale < 0 || scale > SCALE_MAX) {
        return false;
    }
    uint8_t magnitude[DECIMAL_BYTES];
    bool is_negative = bytes.p[0] & 0x80, is_zero = false;
    unsigned carry = is_negative;
    for (size_t i = bytes.n; i-- > 0; carry >>= 8) {
        carry += is_negative ? 0xffU - bytes.p[i] : bytes.p[i];
        magnitude[i] = (uint8_t)carry;
    }
    char text[3 * DECIMAL_BYTES + SCALE_MAX];
    size_t at = sizeof(text);
    for (int64_t digits = 1; !is_zero || digits <= scale + 1; digits++) {
        text[--at] = take_digit(magnitude, bytes.n, &is_zero);
        if (digits == scale) {
            text[--at] = '.';
        }
    }
    if (is_negative) {
        text[--at] = '-';
    }
    json_text(j, NULL, slice_of(text + at, sizeof(text) - at));
    return true;
}

static uint32_t little(const uint8_t *p)
{
    return __builtin_bswap32(be32_get(p));
}

bool logical_put_bytes(struct json *j, const char *type, int64_t scale, struct slice bytes)
{
    char text[KDECODE_UUID_TEXT];
    if (strcmp(type, "uuid") == 0 && bytes.n == 16) {
        json_text(j, NULL, slice_str(kdecode_fmt_uuid(bytes.p, text)));
        return true;
    }
    if (strcmp(type, "duration") == 0 && bytes.n == 12) {
        uint32_t ms = little(bytes.p + 8);
        json_fmt(j, NULL, "P%uM%uDT%u.%03uS", little(bytes.p), little(bytes.p + 4), ms / 1000,
                 ms % 1000);
        return true;
    }
    if (strcmp(type, "big-decimal") == 0) {
        struct kin in = kin_of(bytes);
        bytes = kin_bytes_of(&in, kin_varlong(&in));
        scale = kin_varint(&in);
        return !in.err && put_decimal(j, bytes, scale);
    }
    return strcmp(type, "decimal") == 0 && put_decimal(j, bytes, scale);
}
