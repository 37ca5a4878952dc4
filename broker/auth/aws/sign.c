// SPDX-License-Identifier: Apache-2.0
//
// libcurl can sign, too, but its result differs between its releases (docs/decisions/0047).
#include "broker/auth/aws/sign.h"

#include <openssl/evp.h>
#include <stdio.h>

#include "base/calendar.h"
#include "base/hex.h"
#include "base/must.h"
#include "base/slice_text.h"

enum { DIGEST_BYTES = 32, DIGEST_HEX = 64 };

static bool copy_text(char *to, size_t room, struct slice text, bool is_for_header)
{
    if (text.n >= room) {
        return false;
    }
    for (size_t i = 0; i < text.n; i++) {
        if (is_for_header ? text.p[i] <= ' ' || text.p[i] > '~' : !text.p[i]) {
            return false;
        }
    }
    snprintf(to, room, "%.*s", SLICE_ARG(text));
    return true;
}

bool kaws_keys_set(struct kaws_keys *k, struct slice id, struct slice secret, struct slice token)
{
    k->ends.ms = 0;
    return id.n && secret.n && copy_text(k->id, sizeof(k->id), id, true) &&
           copy_text(k->secret, sizeof(k->secret), secret, false) &&
           copy_text(k->token, sizeof(k->token), token, true);
}

void kaws_stamp_fmt(char stamp[KAWS_STAMP_MAX], struct wall t)
{
    struct calendar c = calendar_of(t);
    snprintf(stamp, KAWS_STAMP_MAX, "%08dT%06dZ", c.year % 10000 * 10000 + c.month * 100 + c.day,
             c.hour * 10000 + c.minute * 100 + c.second);
}

void kaws_put_encoded(struct buf *to, struct slice text, bool keeps_slashes)
{
    for (size_t i = 0; i < text.n; i++) {
        uint8_t c = text.p[i], lower = c | 0x20;
        if ((lower >= 'a' && lower <= 'z') || (c >= '0' && c <= '9') || c == '-' || c == '_' ||
            c == '.' || c == '~' || (c == '/' && keeps_slashes)) {
            buf_put_u8(to, c);
        } else {
            buf_fmt(to, "%%%02X", c);
        }
    }
}

static void put_hex(struct buf *to, const uint8_t digest[DIGEST_BYTES])
{
    hex_encode((char *)buf_reserve(to, DIGEST_HEX), slice_of(digest, DIGEST_BYTES));
}

static void hmac(struct slice key, struct slice text, uint8_t to[DIGEST_BYTES])
{
    uint8_t digest[DIGEST_BYTES]; // `to` may be the key
    bool ok = EVP_Q_mac(NULL, "HMAC", NULL, "SHA256", NULL, key.p, key.n, text.p, text.n, digest,
                        sizeof(digest), NULL) != NULL;
    must(ok);
    memcpy(to, digest, sizeof(digest));
}

void kaws_put_hash(struct buf *to, struct slice payload)
{
    uint8_t digest[DIGEST_BYTES];
    bool ok = EVP_Digest(payload.p, payload.n, digest, NULL, EVP_sha256(), NULL);
    must(ok);
    put_hex(to, digest);
}

static void put_names(struct buf *to, struct slice headers)
{
    while (headers.n) {
        struct slice line = slice_cut(&headers, '\n'), name = slice_cut(&line, ':');
        buf_fmt(to, "%.*s%s", SLICE_ARG(name), headers.n ? ";" : "");
    }
}

static void put_request_hash(struct buf *to, const struct kaws_canonical *r)
{
    struct buf text = {0};
    buf_fmt(&text, "%s\n%s\n%s\n", r->method, r->path, r->query);
    for (struct slice rest = r->headers; rest.n;) {
        struct slice value = slice_cut(&rest, '\n'), name = slice_cut(&value, ':');
        value = slice_trim(value);
        buf_fmt(&text, "%.*s:%.*s\n", SLICE_ARG(name), SLICE_ARG(value));
    }
    buf_put_u8(&text, '\n');
    put_names(&text, r->headers);
    buf_fmt(&text, "\n%s", r->payload);
    kaws_put_hash(to, buf_slice(&text));
    buf_fini(&text);
}

static void put_scope(struct buf *to, const struct kaws_canonical *r)
{
    buf_fmt(to, "%.8s/%s/%s/aws4_request", r->stamp, r->region, r->service);
}

void kaws_put_credential(struct buf *to, const struct kaws_canonical *r, const struct kaws_keys *k)
{
    buf_fmt(to, "%s/", k->id);
    put_scope(to, r);
}

void kaws_put_signature(struct buf *to, const struct kaws_canonical *r, const struct kaws_keys *k)
{
    struct buf scope = {0}, text = {0};
    uint8_t digest[DIGEST_BYTES], key[DIGEST_BYTES];
    put_scope(&scope, r);
    buf_fmt(&text, "AWS4-HMAC-SHA256\n%s\n%.*s\n", r->stamp, SLICE_ARG(buf_slice(&scope)));
    put_request_hash(&text, r);

    char secret[sizeof(k->secret) + 4];
    snprintf(secret, sizeof(secret), "AWS4%s", k->secret);
    struct slice by = slice_str(secret);
    for (struct slice rest = buf_slice(&scope); rest.n; by = slice_of(key, sizeof(key))) {
        hmac(by, slice_cut(&rest, '/'), key);
    }
    hmac(by, buf_slice(&text), digest);
    put_hex(to, digest);
    buf_fini(&scope);
    buf_fini(&text);
}

void kaws_sign(struct buf *to, const struct kaws_canonical *r, const struct kaws_keys *k)
{
    buf_fmt(to, "AWS4-HMAC-SHA256 Credential=");
    kaws_put_credential(to, r, k);
    buf_fmt(to, ", SignedHeaders=");
    put_names(to, r->headers);
    buf_fmt(to, ", Signature=");
    kaws_put_signature(to, r, k);
}
