// SPDX-License-Identifier: Apache-2.0
#include "broker/operate/manage/record_json.h"

#include <jansson.h>

#include "base/base64.h"
#include "base/hex.h"
#include "base/utf8.h"
#include "broker/operate/manage/kcat_json.h"

enum { HEADER_COST = 16 }; // counts against `cut`, so that empty headers are bounded, too

// The members that describe a key or a value.
struct names {
    const char *bytes, *encoding, *size;
};

static const struct names key_names = {"key", "key_encoding", "key_size"},
                          value_names = {"value", "value_encoding", "value_size"};

struct kmanage_header kmanage_header_get(struct kin *headers)
{
    struct slice key = kin_bytes_of(headers, kin_varint(headers));
    return (struct kmanage_header){key, kin_bytes_of(headers, kin_varint(headers))};
}

void kmanage_header_put(struct buf *headers, struct kmanage_header h)
{
    kout_varlong(headers, (int64_t)h.key.n);
    buf_put_slice(headers, h.key);
    kout_varlong(headers, h.value.p ? (int64_t)h.value.n : -1);
    if (h.value.p) {
        buf_put_slice(headers, h.value);
    }
}

// ---- writing

// Whether the characters that begin in the first `max` bytes are UTF-8. *n is the length of those
// that also end there.
static bool is_text(struct slice s, size_t max, size_t *n)
{
    for (*n = 0; *n < max;) {
        size_t len = utf8_len(slice_skip(s, *n));
        if (len == 0) {
            return false;
        }
        if (*n + len > max) {
            break;
        }
        *n += len;
    }
    return true;
}

// Returns how many bytes it has written.
static size_t put_bytes(struct json *j, const struct names *names, struct slice s, size_t max)
{
    size_t n;
    max = s.n < max ? s.n : max;
    if (is_text(s, max, &n)) {
        json_text_or_null(j, names->bytes, slice_head(s, n));
    } else {
        n = max;
        char *text = mem_alloc(base64_len(n));
        base64_encode(text, slice_head(s, n));
        json_text(j, names->bytes, slice_of(text, base64_len(n)));
        json_text(j, names->encoding, SLICE_LIT("base64"));
        mem_free(text);
    }
    if (n < s.n) {
        json_int(j, names->size, (int64_t)s.n);
    }
    return n;
}

static void put_headers(struct json *j, const struct kmanage_record *r, size_t room)
{
    struct kin in = kin_of(r->headers);
    int32_t i = 0;
    json_begin_array(j, "headers");
    for (; i < r->headers_n && room > 0; i++) {
        struct kmanage_header h = kmanage_header_get(&in);
        json_begin_object(j, NULL);
        room -= put_bytes(j, &key_names, h.key, room);
        room -= put_bytes(j, &value_names, h.value, room);
        room -= room < HEADER_COST ? room : HEADER_COST;
        json_object_end(j);
    }
    json_array_end(j);
    if (i < r->headers_n) {
        json_int(j, "header_count", r->headers_n);
    }
}

void kmanage_record_members(struct json *j, const struct kmanage_record *r, size_t cut)
{
    size_t max = cut ? cut : SIZE_MAX;
    json_text(j, "topic", r->topic);
    json_int(j, "partition", r->partition);
    json_int(j, "offset", r->offset);
    json_int_or_null(j, "timestamp", r->timestamp);
    if (r->is_append_time) {
        json_bool(j, "append_time", true);
    }
    if (r->is_aborted || r->is_pending) {
        json_bool(j, r->is_aborted ? "aborted" : "pending", true);
    }
    put_bytes(j, &key_names, r->key, max);
    put_bytes(j, &value_names, r->value, max);
    put_headers(j, r, max);
}

void kmanage_record_json(struct json *j, const struct kmanage_record *r, size_t cut)
{
    json_begin_object(j, NULL);
    kmanage_record_members(j, r, cut);
    json_object_end(j);
}

// ---- reading: each function returns NULL, or what is wrong

static struct slice text_of(const json_t *v)
{
    return slice_of(json_string_value(v), json_string_length(v));
}

static bool is_absent(const json_t *v)
{
    return !v || json_is_null(v);
}

static const char *get_bytes(const json_t *object, const struct names *names, struct arena *a,
                             struct slice *bytes)
{
    const json_t *v = json_object_get(object, names->bytes);
    const json_t *encoding = json_object_get(object, names->encoding);
    *bytes = SLICE_NULL;
    if (is_absent(v)) {
        return NULL;
    }
    if (!json_is_string(v)) { // its text would not be kept exactly
        return arena_fmt(a, "\"%s\" must be a string or null; jq's tojson makes a string of it",
                         names->bytes);
    }
    struct slice text = text_of(v), name = text_of(encoding);
    if (is_absent(encoding) || slice_eq_str(name, "utf-8")) {
        *bytes = arena_copy(a, text);
        return NULL;
    }
    bool is_hex = slice_eq_str(name, "hex");
    if (!is_hex && !slice_eq_str(name, "base64")) {
        return arena_fmt(a, "\"%s\" must be \"utf-8\", \"base64\" or \"hex\"", names->encoding);
    }
    uint8_t *to = arena_alloc(a, text.n + 2);
    bytes->p = to;
    if (!(is_hex ? hex_decode : base64_decode)(to, &bytes->n, text)) {
        return arena_fmt(a, "\"%s\" is not valid %.*s", names->bytes, SLICE_ARG(name));
    }
    return NULL;
}

// The first four members are those of a header.
static const char *check_members(json_t *object, bool is_header, struct arena *a)
{
    static const char *const known[] = {
        "key",     "value",     "key_encoding", "value_encoding", "topic",
        "offset",  "partition", "headers",      "timestamp",      "append_time",
        "aborted", "pending",   "key_decoded",  "value_decoded"};
    size_t known_n = is_header ? 4 : sizeof(known) / sizeof(known[0]);
    for (void *it = json_object_iter(object); it; it = json_object_iter_next(object, it)) {
        const char *name = json_object_iter_key(it);
        size_t i = 0;
        while (i < known_n && strcmp(name, known[i]) != 0) {
            i++;
        }
        if (i < known_n) {
            continue;
        }
        if (!strcmp(name, key_names.size) || !strcmp(name, value_names.size) ||
            !strcmp(name, "header_count")) {
            return arena_fmt(a, "\"%s\" says that the record was shortened", name);
        }
        return arena_fmt(a, "a %s has no member \"%.100s\"; it has \"key\"%s",
                         is_header ? "header" : "record", name,
                         is_header ? " and \"value\""
                                   : ", \"value\", \"headers\", \"timestamp\" and \"partition\"");
    }
    return NULL;
}

static const char *get_header(json_t *v, struct arena *a, struct buf *headers)
{
    if (!json_is_string(json_object_get(v, "key"))) {
        return "a header must be an object whose \"key\" is a string";
    }
    struct kmanage_header h;
    const char *why = check_members(v, true, a);
    why = why ? why : get_bytes(v, &key_names, a, &h.key);
    why = why ? why : get_bytes(v, &value_names, a, &h.value);
    if (!why) {
        kmanage_header_put(headers, h);
    }
    return why;
}

static const char *get_headers(json_t *v, struct arena *a, struct kmanage_record *r)
{
    if (!is_absent(v) && !json_is_array(v) && !json_is_object(v)) {
        return "\"headers\" must be an array or an object";
    }
    struct buf headers = {0};
    const char *why = NULL;
    for (size_t i = 0; i < json_array_size(v) && !why; i++, r->headers_n++) {
        why = get_header(json_array_get(v, i), a, &headers);
    }
    for (void *it = json_object_iter(v); it; it = json_object_iter_next(v, it), r->headers_n++) {
        const json_t *value = json_object_iter_value(it);
        if (!json_is_string(value) && !json_is_null(value)) {
            why = "the value of a header must be a string or null";
        }
        kmanage_header_put(
            &headers, (struct kmanage_header){slice_str(json_object_iter_key(it)), text_of(value)});
    }
    r->headers = arena_copy(a, buf_slice(&headers));
    buf_fini(&headers);
    return why;
}

// Absent and -1 are the same.
static bool get_number(const json_t *object, const char *name, int64_t max, int64_t *n)
{
    const json_t *v = json_object_get(object, name);
    *n = is_absent(v) ? -1 : json_integer_value(v);
    return is_absent(v) || (json_is_integer(v) && *n >= -1 && *n <= max);
}

static bool get_flag(const json_t *object, const char *name, bool *flag)
{
    const json_t *v = json_object_get(object, name);
    *flag = json_is_true(v);
    return is_absent(v) || json_is_boolean(v);
}

static const char *get_record(json_t *v, struct arena *a, struct kmanage_record *r)
{
    const char *why = json_is_object(v) ? check_members(v, false, a) : "a record must be an object";
    if (why) {
        return why;
    }
    int64_t partition;
    if (!json_object_get(v, "value")) {
        return "the record has no \"value\"; a tombstone has \"value\": null";
    }
    if (!get_number(v, "partition", INT32_MAX, &partition)) {
        return "\"partition\" must be a whole number from 0 on, or null";
    }
    if (!get_number(v, "timestamp", INT64_MAX, &r->timestamp)) {
        return "\"timestamp\" must be a whole number of milliseconds since 1970, or null";
    }
    if (!get_flag(v, "aborted", &r->is_aborted) || !get_flag(v, "pending", &r->is_pending)) {
        return "\"aborted\" and \"pending\" must be true or false";
    }
    r->partition = (int32_t)partition;
    why = get_bytes(v, &key_names, a, &r->key);
    why = why ? why : get_bytes(v, &value_names, a, &r->value);
    return why ? why : get_headers(json_object_get(v, "headers"), a, r);
}

// The length of the string at the start of s, or 1 for any other byte.
static size_t token_len(struct slice s)
{
    size_t n = 1;
    while (s.p[0] == '"' && n < s.n && s.p[n++] != '"') {
        n += s.p[n - 1] == '\\' && n < s.n;
    }
    return n;
}

// Empties the decoded forms. They can hold JSON that jansson refuses, such as a number above 2^63.
static json_t *load_without_decoded(struct slice text, json_error_t *error)
{
    struct buf rest = {0};
    bool is_decoded = false;
    for (int64_t depth = 0; text.n;) {
        struct slice token = slice_head(text, token_len(text));
        uint8_t c = token.p[0];
        depth -= c == '}' || c == ']';
        if (depth == 1 && c == '"') {
            is_decoded =
                slice_eq_str(token, "\"key_decoded\"") || slice_eq_str(token, "\"value_decoded\"");
        }
        if (depth <= 1 || !is_decoded) {
            buf_put_slice(&rest, token);
        }
        depth += c == '{' || c == '[';
        text = slice_skip(text, token.n);
    }
    json_t *v = kcat_json_load(buf_slice(&rest), error);
    buf_fini(&rest);
    return v;
}

const char *kmanage_record_from_json(struct slice text, struct arena *a, struct kmanage_record *r)
{
    *r = (struct kmanage_record){.offset = -1};
    json_error_t error;
    json_t *v = kcat_json_load(text, &error);
    v = v ? v : load_without_decoded(text, &error);
    const char *why = v ? get_record(v, a, r) : arena_fmt(a, "malformed JSON: %s", error.text);
    json_decref(v);
    return why;
}
