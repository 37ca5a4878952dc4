// SPDX-License-Identifier: Apache-2.0
#include "broker/operate/manage/record_csv.h"

#include <inttypes.h>

#include "base/calendar.h"
#include "base/hex.h"
#include "base/utf8.h"

static bool is_among(unsigned c, const char *all)
{
    return c > 0 && c < 0x80 && strchr(all, (int)c);
}

static bool is_text(struct slice s)
{
    for (size_t n = 0; s.n > 0; s = slice_skip(s, n)) {
        unsigned c = s.p[0];
        n = utf8_len(s);
        if (n == 0 || (c < ' ' && !is_among(c, "\t\n\r"))) {
            return false;
        }
    }
    return true;
}

// Returns the encoding.
static const char *put_bytes(struct buf *b, struct slice s)
{
    if (!s.p) {
        return "null";
    }
    if (is_text(s)) {
        buf_put_slice(b, s);
        return "";
    }
    buf_put(b, "0x", 2);
    hex_encode((char *)buf_reserve(b, 2 * s.n), s);
    return "hex";
}

// East Asian versions of Excel also take the full-width signs. A number with a sign is no formula.
static bool begins_formula(struct slice text)
{
    enum { FULL_WIDTH = 0xfee0 };
    unsigned c = 0;
    struct slice rest = slice_skip(text, utf8_decode(text, &c));
    if (!is_among(c, "+-")) {
        return is_among(c, "=@") || is_among(c - FULL_WIDTH, "=@+-");
    }
    size_t n = 0;
    while (n < rest.n && is_among(rest.p[n], "0123456789.")) {
        n++;
    }
    return n == 0 || n < rest.n;
}

// A spreadsheet that expects semicolons or tabs does not see our quotes. So a cell may also begin
// behind one of those, and in each line.
static void put_cell(struct buf *b, struct slice text)
{
    uint8_t *to = buf_reserve(b, 2 * text.n + 2);
    *to++ = '"';
    bool may_begin = true;
    for (size_t i = 0; i < text.n; i++) {
        uint8_t c = text.p[i];
        bool is_break = c == ';' || c == '\t' || c == '\n' || c == '\r';
        if (c == '"') {
            *to++ = '"';
        } else if (c != ' ') {
            if (may_begin && !is_break && begins_formula(slice_skip(text, i))) {
                *to++ = '\'';
            }
            may_begin = is_break;
        }
        *to++ = c;
    }
    *to++ = '"';
    b->n = (size_t)(to - b->p);
}

static void put_datum(struct buf *b, struct slice bytes, const struct kdecoded *decoded)
{
    struct buf text = {0};
    const char *encoding = decoded->json.p ? decoded->format : put_bytes(&text, bytes);
    put_cell(b, decoded->json.p ? decoded->json : buf_slice(&text));
    buf_fmt(b, ",%s,", encoding);
    buf_fini(&text);
}

static void put_headers(struct buf *b, const struct kmanage_record *r)
{
    struct buf text = {0};
    struct kin headers = kin_of(r->headers);
    for (int32_t i = 0; i < r->headers_n; i++) {
        struct kmanage_header h = kmanage_header_get(&headers);
        buf_put(&text, "\n", i > 0);
        put_bytes(&text, h.key);
        buf_put(&text, "=", h.value.p != NULL);
        put_bytes(&text, h.value);
    }
    put_cell(b, buf_slice(&text));
    buf_fini(&text);
}

static void put_time(struct buf *b, int64_t ms)
{
    if (ms >= 0) {
        struct calendar c = calendar_of((struct wall){ms});
        buf_fmt(b, "%d-%02d-%02dT%02d:%02d:%02d.%03dZ", c.year, c.month, c.day, c.hour, c.minute,
                c.second, c.ms);
    }
}

void kmanage_record_csv(struct buf *b, const struct kmanage_record *r, const struct kdecoded *key,
                        const struct kdecoded *value)
{
    put_cell(b, r->topic);
    buf_fmt(b, ",%d,%" PRId64 ",", r->partition, r->offset);
    put_time(b, r->timestamp);
    buf_fmt(b, ",%s,", r->is_aborted ? "aborted" : r->is_pending ? "pending" : "");
    put_datum(b, r->key, key);
    put_datum(b, r->value, value);
    put_headers(b, r);
    buf_put(b, "\r\n", 2);
}
