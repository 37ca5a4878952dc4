// SPDX-License-Identifier: Apache-2.0
//
// libcurl can sign, too, but its result differs between its releases (docs/decisions/0047).
#include "broker/outbound/bucket/sign.h"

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

bool ks3_keys_set(struct ks3_keys *k, struct slice id, struct slice secret, struct slice token)
{
    k->ends.ms = 0;
    return id.n && secret.n && copy_text(k->id, sizeof(k->id), id, true) &&
           copy_text(k->secret, sizeof(k->secret), secret, false) &&
           copy_text(k->token, sizeof(k->token), token, true);
}

void ks3_stamp_fmt(char stamp[KS3_STAMP_MAX], struct wall t)
{
    struct calendar c = calendar_of(t);
    snprintf(stamp, KS3_STAMP_MAX, "%08dT%06dZ", c.year % 10000 * 10000 + c.month * 100 + c.day,
             c.hour * 10000 + c.minute * 100 + c.second);
}

void ks3_put_encoded(struct buf *to, struct slice text, bool keeps_slashes)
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

static void hash_request(const struct ks3_canonical *r, struct buf *names, uint8_t to[DIGEST_BYTES])
{
    struct buf text = {0};
    buf_fmt(&text, "%s\n%s\n%s\n", r->method, r->path, r->query);
    for (struct slice rest = r->headers; rest.n;) {
        struct slice value = slice_cut(&rest, '\n'), name = slice_cut(&value, ':');
        value = slice_trim(value);
        buf_fmt(&text, "%.*s:%.*s\n", SLICE_ARG(name), SLICE_ARG(value));
        buf_fmt(names, "%s%.*s", names->n ? ";" : "", SLICE_ARG(name));
    }
    buf_fmt(&text, "\n%.*s\n%s", SLICE_ARG(buf_slice(names)), r->payload);
    bool ok = EVP_Digest(text.p, text.n, to, NULL, EVP_sha256(), NULL);
    must(ok);
    buf_fini(&text);
}

void ks3_sign(struct buf *to, const struct ks3_canonical *r, const struct ks3_keys *k)
{
    struct buf names = {0}, scope = {0}, text = {0};
    uint8_t digest[DIGEST_BYTES], key[DIGEST_BYTES];
    hash_request(r, &names, digest);
    buf_fmt(&scope, "%.8s/%s/s3/aws4_request", r->stamp, r->region);
    buf_fmt(&text, "AWS4-HMAC-SHA256\n%s\n%.*s\n", r->stamp, SLICE_ARG(buf_slice(&scope)));
    put_hex(&text, digest);

    char secret[sizeof(k->secret) + 4];
    snprintf(secret, sizeof(secret), "AWS4%s", k->secret);
    struct slice by = slice_str(secret);
    for (struct slice rest = buf_slice(&scope); rest.n; by = slice_of(key, sizeof(key))) {
        hmac(by, slice_cut(&rest, '/'), key);
    }
    hmac(by, buf_slice(&text), digest);
    buf_fmt(to, "AWS4-HMAC-SHA256 Credential=%s/%.*s, SignedHeaders=%.*s, Signature=", k->id,
            SLICE_ARG(buf_slice(&scope)), SLICE_ARG(buf_slice(&names)));
    put_hex(to, digest);
    buf_fini(&names);
    buf_fini(&scope);
    buf_fini(&text);
}
