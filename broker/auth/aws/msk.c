// SPDX-License-Identifier: Apache-2.0
#include "broker/auth/aws/msk.h"

#include "base/arena.h"
#include "base/base64.h"
#include "base/json.h"
#include "reeve/release.h"

#define AGENT "reeve/" REEVE_VERSION

enum { FIELDS = 8, SIGNATURE = FIELDS - 1 };

// The query of a presigned URL, in the order in which it is signed.
struct query {
    struct field {
        const char *name, *key; // in a URL, and in JSON
        struct slice value;     // empty: it is left out
    } v[FIELDS];
    struct arena mem;
};

static void put_query(struct buf *to, const struct query *q)
{
    for (const struct field *f = q->v; f < q->v + FIELDS; f++) {
        if (f->value.n) {
            buf_fmt(to, "%s%s=", f == q->v ? "" : "&", f->name);
            kaws_put_encoded(to, f->value, false);
        }
    }
}

static struct slice keep(struct buf *b, struct arena *mem)
{
    struct slice text = arena_copy(mem, buf_slice(b));
    buf_clear(b);
    return text;
}

static struct query presign(const struct kaws_keys *k, struct slice host, const char *region,
                            struct wall now)
{
    struct arena mem = {0};
    struct buf b = {0};
    char *stamp = arena_alloc(&mem, KAWS_STAMP_MAX);
    kaws_stamp_fmt(stamp, now);
    struct kaws_canonical r = {.method = "GET",
                               .path = "/",
                               .headers =
                                   slice_str(arena_fmt(&mem, "host: %.*s\n", SLICE_ARG(host))),
                               .payload = KAWS_NO_PAYLOAD,
                               .stamp = stamp,
                               .region = region,
                               .service = "kafka-cluster"};
    kaws_put_credential(&b, &r, k);
    struct query q = {.v = {{"Action", "action", SLICE_LIT("kafka-cluster:Connect")},
                            {"X-Amz-Algorithm", "x-amz-algorithm", SLICE_LIT("AWS4-HMAC-SHA256")},
                            {"X-Amz-Credential", "x-amz-credential", keep(&b, &mem)},
                            {"X-Amz-Date", "x-amz-date", slice_str(stamp)},
                            {"X-Amz-Expires", "x-amz-expires", SLICE_LIT("900")},
                            {"X-Amz-Security-Token", "x-amz-security-token", slice_str(k->token)},
                            {"X-Amz-SignedHeaders", "x-amz-signedheaders", SLICE_LIT("host")},
                            {"X-Amz-Signature", "x-amz-signature", SLICE_NULL}}};
    put_query(&b, &q);
    r.query = (const char *)keep(&b, &mem).p;
    kaws_put_signature(&b, &r, k);
    q.v[SIGNATURE].value = keep(&b, &mem);
    q.mem = mem;
    buf_fini(&b);
    return q;
}

void kmsk_put_message(struct buf *to, const struct kaws_keys *k, struct slice host,
                      const char *region, struct wall now)
{
    struct query q = presign(k, host, region, now);
    struct json j = {.b = to, .compact = true};
    json_begin_object(&j, NULL);
    json_text(&j, "version", SLICE_LIT("2020_10_22"));
    json_text(&j, "host", host);
    json_text(&j, "user-agent", SLICE_LIT(AGENT));
    for (const struct field *f = q.v; f < q.v + FIELDS; f++) {
        if (f->value.n) {
            json_text(&j, f->key, f->value);
        }
    }
    json_object_end(&j);
    arena_fini(&q.mem);
}

// It is the URL in base64url without padding. The host has this domain in all partitions.
void kmsk_put_token(struct buf *to, const struct kaws_keys *k, const char *region, struct wall now)
{
    struct buf url = {0};
    buf_fmt(&url, "https://kafka.%s.amazonaws.com", region);
    struct query q = presign(k, slice_skip(buf_slice(&url), strlen("https://")), region, now);
    buf_put_u8(&url, '?');
    put_query(&url, &q);
    buf_fmt(&url, "&User-Agent=");
    kaws_put_encoded(&url, SLICE_LIT(AGENT), false);
    for (const char *c = base64_text(buf_slice(&url), &q.mem); *c && *c != '='; c++) {
        buf_put_u8(to, (uint8_t)(*c == '+' ? '-' : *c == '/' ? '_' : *c));
    }
    buf_fini(&url);
    arena_fini(&q.mem);
}
