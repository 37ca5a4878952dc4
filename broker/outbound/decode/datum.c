// SPDX-License-Identifier: Apache-2.0
#include "broker/outbound/decode/datum.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/base64.h"

static const struct {
    const char *name;
    size_t bytes;
} ways[KDECODE_WAYS] = {{"raw", 0},   {"auto", 0},   {"registry", 0}, {"int16", 2},
                        {"int32", 4}, {"int64", 8},  {"uint32", 4},   {"uint64", 8},
                        {"float", 4}, {"double", 8}, {"uuid", 16}};

bool kdecode_as_read(struct slice name, enum kdecode_as *as)
{
    for (enum kdecode_as way = 0; way < KDECODE_WAYS; way++) {
        if (slice_eq_str(name, ways[way].name)) {
            *as = way;
            return true;
        }
    }
    return false;
}

void kdecoded_json(struct json *j, const char *key, const struct kdecoded *d, size_t text_max)
{
    if (!d->json.p && !d->error) {
        return;
    }
    json_begin_object(j, key);
    json_text_or_null(j, "format", slice_str(d->format));
    json_text_or_null(j, "schema", slice_str(d->schema));
    if (d->error) {
        json_text(j, "error", slice_str(d->error));
    } else if (!text_max) {
        json_raw(j, "json", d->json);
    } else if (d->json.n <= text_max) {
        json_text(j, "text", d->json);
    } else {
        while (text_max && (d->json.p[text_max] & 0xc0) == 0x80) {
            text_max--;
        }
        json_text(j, "text", slice_head(d->json, text_max));
        json_int(j, "size", (int64_t)d->json.n);
    }
    json_object_end(j);
}

void kdecode_put_real(struct json *j, double v, bool is_float)
{
    if (!isfinite(v)) {
        json_text(j, NULL, slice_str(isnan(v) ? "NaN" : v > 0 ? "Infinity" : "-Infinity"));
        return;
    }
    char text[40];
    for (int digits = is_float ? 6 : 15; digits <= 17; digits++) {
        snprintf(text, sizeof(text), "%.*g", digits, v);
        double again = strtod(text, NULL);
        if (v == (is_float ? (float)again : again)) {
            break;
        }
    }
    json_raw(j, NULL, slice_str(text));
}

void kdecode_put_base64(struct json *j, struct slice bytes)
{
    char *text = mem_alloc(base64_len(bytes.n));
    base64_encode(text, bytes);
    json_text_or_null(j, NULL, slice_of(bytes.p ? text : NULL, base64_len(bytes.n)));
    mem_free(text);
}

static bool is_dash(size_t at)
{
    return at == 8 || at == 13 || at == 18 || at == 23;
}

const char *kdecode_fmt_uuid(const uint8_t id[16], char text[KDECODE_UUID_TEXT])
{
    for (size_t i = 0, at = 0; i < 16; i++) {
        at += (size_t)snprintf(text + at, KDECODE_UUID_TEXT - at, "%s%02x", is_dash(at) ? "-" : "",
                               id[i]);
    }
    return text;
}

// Kafka's UUIDSerializer writes this form.
static bool is_uuid_text(struct slice s)
{
    bool is = s.n == KDECODE_UUID_TEXT - 1;
    for (size_t i = 0; is && i < s.n; i++) {
        is = s.p[i] && strchr(is_dash(i) ? "-" : "0123456789abcdefABCDEF", s.p[i]);
    }
    return is;
}

static void put_number(struct json *j, enum kdecode_as as, struct slice s)
{
    uint64_t bits = as <= KDECODE_INT64 && s.p[0] & 0x80 ? UINT64_MAX : 0;
    for (size_t i = 0; i < s.n; i++) {
        bits = bits << 8 | s.p[i];
    }
    if (as == KDECODE_FLOAT) {
        float v;
        memcpy(&v, &(uint32_t){(uint32_t)bits}, sizeof(v));
        kdecode_put_real(j, v, true);
    } else if (as == KDECODE_DOUBLE) {
        double v;
        memcpy(&v, &bits, sizeof(v));
        kdecode_put_real(j, v, false);
    } else if (as == KDECODE_UINT64) {
        buf_fmt(j->b, "%" PRIu64, bits);
    } else {
        json_int(j, NULL, (int64_t)bits);
    }
}

struct kdecoded kdecode_scalar(enum kdecode_as as, struct slice bytes, struct arena *mem)
{
    struct kdecoded d = {.format = ways[as].name};
    struct buf b = {0};
    struct json j = {.b = &b, .compact = true};
    char text[KDECODE_UUID_TEXT];
    if (as == KDECODE_UUID && is_uuid_text(bytes)) {
        json_text(&j, NULL, bytes);
    } else if (bytes.n != ways[as].bytes) {
        d.error = arena_fmt(mem, "%s needs %zu bytes, not %zu", d.format, ways[as].bytes, bytes.n);
    } else if (as == KDECODE_UUID) {
        json_text(&j, NULL, slice_str(kdecode_fmt_uuid(bytes.p, text)));
    } else {
        put_number(&j, as, bytes);
    }
    d.json = arena_copy(mem, slice_of(b.p, b.n));
    buf_fini(&b);
    return d;
}
