// SPDX-License-Identifier: Apache-2.0
#include "broker/operate/manage/kcat_json.h"

#include "base/buf.h"
#include "base/must.h"
#include "base/utf8.h"

static json_t *load(struct slice text, json_error_t *error)
{
    return json_loadb(text.p ? (const char *)text.p : "", text.n,
                      JSON_ALLOW_NUL | JSON_REJECT_DUPLICATES | JSON_DECODE_ANY, error);
}

static bool is_kcats(const json_t *v)
{
    return json_object_get(v, "payload") && !json_object_get(v, "value");
}

// ---- bytes that are not UTF-8

// Makes a character of each byte. False: the text has an escape that kcat does not write, and that
// could be taken for such a byte.
static bool widen(struct slice text, struct buf *to)
{
    bool is_escaped = false;
    for (; text.n; text = slice_skip(text, 1)) {
        uint8_t c = text.p[0];
        if (is_escaped && c == 'u' && !slice_has_prefix(text, SLICE_LIT("u000")) &&
            !slice_has_prefix(text, SLICE_LIT("u001"))) {
            return false;
        }
        is_escaped = !is_escaped && c == '\\';
        uint8_t bytes[4];
        buf_put(to, bytes, utf8_encode(bytes, c));
    }
    return true;
}

static void narrow(json_t *v)
{
    struct buf bytes = {0};
    for (struct slice s = slice_of(json_string_value(v), json_string_length(v)); s.n;) {
        unsigned c = 0;
        s = slice_skip(s, utf8_decode(s, &c));
        buf_put_u8(&bytes, (uint8_t)c);
    }
    if (bytes.n) {
        must(json_string_setn_nocheck(v, (const char *)bytes.p, bytes.n) == 0);
    }
    buf_fini(&bytes);
}

static json_t *load_binary(struct slice text)
{
    struct buf wide = {0};
    json_t *v = widen(text, &wide) ? load(buf_slice(&wide), NULL) : NULL;
    buf_fini(&wide);
    json_t *headers = json_object_get(v, "headers");
    if (!is_kcats(v) || (headers && !json_is_string(json_array_get(headers, 0)))) {
        json_decref(v);
        return NULL;
    }
    narrow(json_object_get(v, "key"));
    narrow(json_object_get(v, "payload"));
    for (size_t i = 0; i < json_array_size(headers); i++) {
        narrow(json_array_get(headers, i));
    }
    return v;
}

// ---- members: what does not fit stays as it is, so that the reader refuses it

static void rename_member(json_t *v, const char *from, const char *to)
{
    if (!json_object_get(v, to) && json_object_set(v, to, json_object_get(v, from)) == 0) {
        json_object_del(v, from);
    }
}

static void pair_headers(json_t *v)
{
    const json_t *flat = json_object_get(v, "headers");
    if (!json_is_string(json_array_get(flat, 0)) || json_array_size(flat) % 2) {
        return;
    }
    json_t *pairs = json_array();
    for (size_t i = 0; i < json_array_size(flat); i += 2) {
        json_t *pair = json_pack("{sOsO}", "key", json_array_get(flat, i), "value",
                                 json_array_get(flat, i + 1));
        must(json_array_append_new(pairs, pair) == 0);
    }
    json_object_set_new(v, "headers", pairs);
}

json_t *kcat_json_load(struct slice text, json_error_t *error)
{
    json_t *v = load(text, error);
    v = !v && json_error_code(error) == json_error_invalid_utf8 ? load_binary(text) : v;
    if (is_kcats(v)) {
        if (slice_eq_str(slice_str(json_string_value(json_object_get(v, "tstype"))), "unknown")) {
            json_object_del(v, "ts");
        }
        json_object_del(v, "tstype");
        json_object_del(v, "broker");
        rename_member(v, "payload", "value");
        rename_member(v, "ts", "timestamp");
        pair_headers(v);
    }
    return v;
}
