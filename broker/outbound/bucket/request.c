// SPDX-License-Identifier: Apache-2.0
//
// The signature covers Content-MD5 instead of a hash of the body. All stores check that header.
#include "broker/outbound/bucket/request.h"

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "base/base64.h"
#include "base/hex.h"

enum {
    STALL_MS = 30 * 1000, // as in Amazon's client
    PAUSE_MS = 50,        // at most, before the second attempt; it grows fourfold
    PAUSE_MS_MAX = 3200,
    THROTTLED_MS = 1000,     // R2 and Google take one write a second for each name
    SKEW_MS = 4 * 60 * 1000, // as in Amazon's client; stores allow 5 or 15 minutes
};

void ks3_request_init(struct ks3_request *r, struct kbucket_call *c, const char *method,
                      const char *name)
{
    struct ks3 *s = (struct ks3 *)c->bucket;
    *r = (struct ks3_request){.c = c,
                              .s = s,
                              .name = name,
                              .query = "",
                              .is_repeatable = strcmp(method, "GET") == 0,
                              .attempts = s->attempts ? s->attempts : KS3_ATTEMPTS,
                              .timeout_ms = s->call_timeout_ms,
                              .began = kbucket_now(c),
                              .paced_ns = c->paced_ns,
                              .fetch = {.method = method,
                                        .stores = s->credentials.providers.stores,
                                        .proxy = s->proxy,
                                        .bytes_max = ENV_REFUSAL_MAX,
                                        .stall_ms = STALL_MS,
                                        .trusts_all = !s->checks_certificates,
                                        .cancel = &c->is_cancelled}};
}

enum err ks3_request_fini(struct ks3_request *r, enum err e)
{
    buf_fini(&r->fetch.head);
    buf_fini(&r->fetch.body);
    arena_fini(&r->mem);
    return e;
}

const char *ks3_encoded(struct arena *mem, const char *text, bool keeps_slashes)
{
    struct buf b = {0};
    kaws_put_encoded(&b, slice_str(text), keeps_slashes);
    const char *result = arena_fmt(mem, "%.*s", SLICE_ARG(buf_slice(&b)));
    buf_fini(&b);
    return result;
}

// ---- one attempt

static void put_header(struct buf *to, const char *name, const char *value)
{
    if (value && *value) {
        buf_fmt(to, "%s: %s\n", name, value);
    }
}

// In the order of their names.
static void put_headers(struct buf *to, struct ks3_request *r, const struct kaws_canonical *form,
                        const char *token)
{
    put_header(to, "content-md5",
               r->md5 ? base64_text(slice_of(r->md5, KBUCKET_MD5), &r->mem) : "");
    put_header(to, "content-type", r->content_type);
    put_header(to, "host", r->s->host);
    put_header(to, "if-match", r->etag);
    put_header(to, "if-none-match", r->etag && !*r->etag ? "*" : "");
    put_header(to, "range", r->range);
    put_header(to, "x-amz-content-sha256", form->payload);
    put_header(to, "x-amz-date", form->stamp);
    put_header(to, "x-amz-security-token", token);
    put_header(to, "x-amz-storage-class", r->storage_class);
}

// Keys without an id do not sign.
static void prepare(struct ks3_request *r, const struct kaws_keys *keys, struct buf *headers)
{
    struct env_fetch *f = &r->fetch;
    char stamp[KAWS_STAMP_MAX];
    kaws_stamp_fmt(stamp, kbucket_wall(r->c));
    struct kaws_canonical form = {.method = f->method,
                                  .path = *r->s->path ? r->s->path : "/",
                                  .query = r->query,
                                  .payload = f->upload.read ? "UNSIGNED-PAYLOAD" : KAWS_NO_PAYLOAD,
                                  .stamp = stamp,
                                  .region = r->s->region,
                                  .service = "s3"};
    if (r->name) {
        form.path = arena_fmt(&r->mem, "%s/%s", r->s->path, ks3_encoded(&r->mem, r->name, true));
    }
    put_headers(headers, r, &form, keys->token);
    form.headers = buf_slice(headers);
    if (*keys->id) {
        struct buf signature = {0};
        kaws_sign(&signature, &form, keys);
        f->authorization = arena_fmt(&r->mem, "%.*s", SLICE_ARG(buf_slice(&signature)));
        buf_fini(&signature);
    }
    const char *app = r->s->credentials.providers.aws.app_id;
    put_header(headers, "user-agent", *app ? arena_fmt(&r->mem, "reeve app/%s", app) : "");
    f->headers = buf_slice(headers);
    f->url = arena_fmt(&r->mem, "%s://%s%s%s%s", r->s->scheme, r->s->host, form.path,
                       *r->query ? "?" : "", r->query);
}

// The waits for the rate limit do not count.
static int64_t time_left_ms(const struct ks3_request *r)
{
    int64_t spent_ms =
        mono_diff_ms(kbucket_now(r->c), r->began) - (r->c->paced_ns - r->paced_ns) / 1000000;
    return r->timeout_ms ? r->timeout_ms - spent_ms : INT64_MAX;
}

static int32_t timeout_ms(const struct ks3_request *r)
{
    int64_t ms = r->s->attempt_timeout_ms;
    if (r->timeout_ms) {
        int64_t left_ms = time_left_ms(r);
        left_ms = left_ms < 1 ? 1 : left_ms;
        ms = ms && ms < left_ms ? ms : left_ms;
    }
    return (int32_t)(ms < INT32_MAX ? ms : INT32_MAX);
}

static enum err attempt(struct ks3_request *r, const struct kaws_keys *keys)
{
    struct env *env = r->s->bucket.env;
    struct env_fetch *f = &r->fetch;
    struct buf headers = {0}, why = {0};
    prepare(r, keys, &headers);
    f->timeout_ms = timeout_ms(r);
    f->status = 0;
    f->into_n = 0;
    r->refusal = (struct ks3_refusal){0};
    buf_clear(&f->head);
    buf_clear(&f->body);
    r->c->requests++;
    enum err e = env->ops->fetch(env, f, &why);
    // S3 sends the status of a long operation before it knows the result.
    bool lacks_result = !e && r->result && !kaws_has_element(buf_slice(&f->body), r->result);
    if (f->status >= 300 || lacks_result) { // a server that refuses a body may also disconnect
        r->refusal = ks3_refusal_of(f->status, buf_slice(&f->head), buf_slice(&f->body), &r->mem);
        e = kbucket_fail(r->c, e && f->status == 404 ? ERR_IO : r->refusal.err, "%s",
                         r->refusal.why);
    } else if (e) {
        e = kbucket_fail(r->c, e == ERR_UNSUPPORTED ? ERR_DENIED : ERR_IO, "%.*s",
                         SLICE_ARG(buf_slice(&why)));
    } else if (f->status < 200) {
        e = kbucket_fail(r->c, ERR_IO, "the response has the status %d", f->status);
    }
    buf_fini(&headers);
    buf_fini(&why);
    return e;
}

// ---- further attempts

// Java: ClockSkewAdjuster. Stores have several codes for a wrong time, so the difference decides.
// `skew_ms` is the correction with which the request was signed.
static bool corrects_clock(struct ks3_request *r, int64_t skew_ms)
{
    struct kbucket *b = &r->s->bucket;
    int status = r->fetch.status;
    struct wall theirs;
    if ((status != 400 && status != 401 && status != 403) ||
        !ks3_date_parse(ks3_header(buf_slice(&r->fetch.head), "date"), &theirs)) {
        return false;
    }
    int64_t ms = theirs.ms - kbucket_own_wall(r->c).ms;
    if (!r->refusal.blames_clock && llabs(ms - skew_ms) < SKEW_MS) {
        return false;
    }
    int64_t before_ms = atomic_exchange(&b->skew_ms, ms);
    if (llabs(ms - before_ms) >= SKEW_MS && llabs(ms) >= SKEW_MS) {
        log_warn(&b->env->log,
                 "this clock is %lld s %s that of %s, so requests are signed with the store's "
                 "time; set the clock",
                 llabs(ms) / 1000, ms > 0 ? "behind" : "ahead of", b->name);
    }
    return true;
}

static enum err attempt_with_remedies(struct ks3_request *r, struct kaws_keys *keys)
{
    int64_t skew_ms = r->s->bucket.skew_ms;
    enum err e = attempt(r, keys);
    if (e == ERR_DENIED && corrects_clock(r, skew_ms)) {
        e = attempt(r, keys);
    }
    bool has_others =
        r->refusal.needs_keys && ks3_credentials_replace(&r->s->credentials, r->c, keys);
    return has_others ? attempt(r, keys) : e;
}

// A write whose response was lost may still arrive later, so its caller must see the failure.
static bool waits_to_repeat(struct ks3_request *r, int32_t ms)
{
    bool is_throttled = r->refusal.is_throttled;
    if (!(r->is_repeatable || r->refusal.is_from_store || is_throttled) || r->fetch.is_too_long ||
        (r->is_urgent && (is_throttled || ms > 4 * PAUSE_MS))) {
        return false;
    }
    // The clock's last digits keep the threads from retrying together.
    ms -= (int32_t)((uint64_t)kbucket_now(r->c).ns % (uint64_t)(ms / 2));
    ms += is_throttled ? THROTTLED_MS : 0;
    return time_left_ms(r) > ms && kpace_pause(r->s->bucket.env, ms, &r->c->is_cancelled);
}

enum err ks3_request_send(struct ks3_request *r)
{
    struct kaws_keys keys;
    enum err e = ks3_credentials_get(&r->s->credentials, r->c, &keys);
    if (e) {
        return e;
    }
    e = attempt_with_remedies(r, &keys);
    for (int i = 1, ms = PAUSE_MS; i < r->attempts && e == ERR_IO && waits_to_repeat(r, ms); i++) {
        e = attempt_with_remedies(r, &keys);
        ms = ms < PAUSE_MS_MAX ? 4 * ms : ms;
    }
    if ((e == ERR_CUT && !r->range) || (e == ERR_NOTFOUND && !r->name)) {
        return ERR_IO; // the answer to another question
    }
    return e;
}

// ---- ETags

// Only S3 sends an ETag with every object. Other servers answer 200, too.
enum err ks3_request_take_etag(struct ks3_request *r)
{
    struct slice etag = ks3_header(buf_slice(&r->fetch.head), "etag");
    if (!etag.n || etag.n >= KBUCKET_ETAG_MAX ||
        !slice_eq_str(etag, kaws_printable(etag, &r->mem))) {
        return kbucket_fail(r->c, ERR_IO, "the response has no ETag, so it is not from S3");
    }
    snprintf(r->c->etag, sizeof(r->c->etag), "%.*s", SLICE_ARG(etag));
    return ERR_OK;
}

// The ETag is the MD5 of the content, except after a multipart upload or with keys of KMS.
enum err ks3_request_compare_etag(struct ks3_request *r, const uint8_t md5[KBUCKET_MD5])
{
    enum { HEX = 2 * KBUCKET_MD5 };
    char hex[HEX];
    hex_encode(hex, slice_of(md5, KBUCKET_MD5));
    const char *etag = r->c->etag + (*r->c->etag == '"');
    struct slice cipher = ks3_header(buf_slice(&r->fetch.head), "x-amz-server-side-encryption");
    if (strcspn(etag, "\"") != HEX || slice_has_prefix(cipher, SLICE_LIT("aws:kms")) ||
        strncasecmp(etag, hex, HEX) == 0) {
        return ERR_OK;
    }
    return kbucket_fail(r->c, ERR_CORRUPT, "the content does not match the store's ETag");
}
