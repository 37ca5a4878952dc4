// SPDX-License-Identifier: Apache-2.0
//
// A bucket of S3, with four requests: PutObject, GetObject, DeleteObject and ListObjectsV2.
//
// One PUT takes 5 GiB, which is more than any segment has, so there are no multipart uploads. The
// signature covers Content-MD5 instead of a hash of the body. All stores check that header.
#include <stdio.h>
#include <strings.h>

#include "base/base64.h"
#include "base/hex.h"
#include "base/slice_text.h"
#include "broker/outbound/bucket/credentials.h"
#include "broker/outbound/bucket/response.h"

#define NO_PAYLOAD "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"

enum {
    STALL_MS = 30 * 1000,            // as in Amazon's client
    STORED_BYTES_PER_MS = 10 * 1000, // at least, by a store that is silent after an upload
    ATTEMPTS_MAX = 3,
    PAUSE_MS = 50,                    // at most, before the second attempt; it grows fourfold
    PAGE_BYTES_MAX = 8 * 1024 * 1024, // 1,000 of the longest names, with every byte encoded
    PAGES_MAX = 1000 * 1000
};

struct s3 {
    struct kbucket bucket;
    const char *scheme, *host;
    const char *path; // of the bucket; empty if it is in the host name
    const char *region, *storage_class;
    int64_t call_timeout_ms, attempt_timeout_ms;
    bool checks_certificates, checks_checksums;
    struct ks3_credentials credentials;
};

struct request {
    struct kbucket_call *c;
    struct s3 *s;
    const char *name; // NULL: the request is for the bucket
    const char *query;
    const struct kbucket_body *body;
    const char *etag;  // the condition of a PUT, or NULL
    const char *range; // or NULL
    struct mono began;
    struct ks3_refusal refusal; // of the last attempt
    struct env_fetch fetch;
    struct arena mem;
};

static void request_init(struct request *r, struct kbucket_call *c, const char *method,
                         const char *name)
{
    struct s3 *s = (struct s3 *)c->bucket;
    *r = (struct request){.c = c,
                          .s = s,
                          .name = name,
                          .query = "",
                          .began = kbucket_now(c),
                          .fetch = {.method = method,
                                    .bytes_max = ENV_REFUSAL_MAX,
                                    .stall_ms = STALL_MS,
                                    .trusts_all = !s->checks_certificates,
                                    .cancel = &c->is_cancelled}};
}

static enum err request_fini(struct request *r, enum err e)
{
    buf_fini(&r->fetch.head);
    buf_fini(&r->fetch.body);
    arena_fini(&r->mem);
    return e;
}

static const char *encoded(struct arena *mem, const char *text, bool keeps_slashes)
{
    struct buf b = {0};
    ks3_put_encoded(&b, slice_str(text), keeps_slashes);
    const char *result = arena_fmt(mem, "%.*s", SLICE_ARG(buf_slice(&b)));
    buf_fini(&b);
    return result;
}

// ---- one request

// In the order of their names.
static void put_headers(struct buf *to, struct request *r, const struct ks3_canonical *form,
                        const char *token)
{
    if (r->body) {
        buf_fmt(to, "content-md5: %s\n", base64_text(slice_of(r->body->md5, KBUCKET_MD5), &r->mem));
    }
    buf_fmt(to, "host: %s\n", r->s->host);
    if (r->etag && *r->etag) {
        buf_fmt(to, "if-match: %s\n", r->etag);
    } else if (r->etag) {
        buf_fmt(to, "if-none-match: *\n");
    }
    if (r->range) {
        buf_fmt(to, "range: %s\n", r->range);
    }
    buf_fmt(to, "x-amz-content-sha256: %s\nx-amz-date: %s\n", form->payload, form->stamp);
    if (*token) {
        buf_fmt(to, "x-amz-security-token: %s\n", token);
    }
    if (r->body && *r->s->storage_class) {
        buf_fmt(to, "x-amz-storage-class: %s\n", r->s->storage_class);
    }
}

static int64_t time_left_ms(const struct request *r)
{
    int64_t spent_ms = mono_diff_ms(kbucket_now(r->c), r->began);
    return r->s->call_timeout_ms ? r->s->call_timeout_ms - spent_ms : INT64_MAX;
}

static int32_t timeout_ms(const struct request *r)
{
    int64_t ms = r->s->attempt_timeout_ms;
    if (r->s->call_timeout_ms) {
        int64_t left_ms = time_left_ms(r);
        left_ms = left_ms < 1 ? 1 : left_ms;
        ms = ms && ms < left_ms ? ms : left_ms;
    }
    return (int32_t)(ms < INT32_MAX ? ms : INT32_MAX);
}

// Keys without an id do not sign.
static enum err attempt(struct request *r, const struct ks3_keys *keys)
{
    struct env *env = r->s->bucket.env;
    struct env_fetch *f = &r->fetch;
    struct buf headers = {0}, signature = {0}, why = {0};
    char stamp[KS3_STAMP_MAX];
    ks3_stamp_fmt(stamp, kbucket_wall(r->c));
    struct ks3_canonical form = {.method = f->method,
                                 .path = *r->s->path ? r->s->path : "/",
                                 .query = r->query,
                                 .payload = r->body ? "UNSIGNED-PAYLOAD" : NO_PAYLOAD,
                                 .stamp = stamp,
                                 .region = r->s->region};
    if (r->name) {
        form.path = arena_fmt(&r->mem, "%s/%s", r->s->path, encoded(&r->mem, r->name, true));
    }
    put_headers(&headers, r, &form, keys->token);
    f->headers = form.headers = buf_slice(&headers);
    if (*keys->id) {
        ks3_sign(&signature, &form, keys);
        f->authorization = arena_fmt(&r->mem, "%.*s", SLICE_ARG(buf_slice(&signature)));
    }
    f->url = arena_fmt(&r->mem, "%s://%s%s%s%s", r->s->scheme, r->s->host, form.path,
                       *r->query ? "?" : "", r->query);
    f->timeout_ms = timeout_ms(r);
    f->status = 0;
    f->into_n = 0;
    r->refusal = (struct ks3_refusal){0};
    buf_clear(&f->head);
    buf_clear(&f->body);
    r->c->requests++;
    enum err e = env->ops->fetch(env, f, &why);
    if (f->status >= 300) { // a server that refuses a body may also close the connection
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
    buf_fini(&signature);
    buf_fini(&why);
    return e;
}

static enum err attempt_with_renewal(struct request *r, struct ks3_keys *keys)
{
    enum err e = attempt(r, keys);
    bool has_others =
        r->refusal.needs_keys && ks3_credentials_replace(&r->s->credentials, r->c, keys);
    return has_others ? attempt(r, keys) : e;
}

// A write whose response was lost may still arrive later, so its caller must see the failure.
static bool may_repeat(const struct request *r, int32_t pause_ms)
{
    bool is_read = strcmp(r->fetch.method, "GET") == 0;
    return (is_read || r->refusal.is_from_store) && !r->fetch.is_too_long && !r->c->is_cancelled &&
           time_left_ms(r) > pause_ms;
}

// ERR_OK: the status is 2xx.
static enum err send_request(struct request *r)
{
    struct ks3_keys keys;
    enum err e = ks3_credentials_get(&r->s->credentials, r->c, &keys);
    if (e) {
        return e;
    }
    e = attempt_with_renewal(r, &keys);
    for (int i = 1, ms = PAUSE_MS; i < ATTEMPTS_MAX && e == ERR_IO; i++, ms *= 4) {
        // The clock's last digits keep the threads from retrying together.
        int32_t pause_ms = ms - (int32_t)((uint64_t)kbucket_now(r->c).ns % (uint64_t)(ms / 2));
        struct env *env = r->s->bucket.env;
        if (!may_repeat(r, pause_ms) || (env->ops->delay && !env->ops->delay(env, pause_ms))) {
            break;
        }
        e = attempt_with_renewal(r, &keys);
    }
    if ((e == ERR_CUT && !r->range) || (e == ERR_NOTFOUND && !r->name)) {
        return ERR_IO; // the answer to another question
    }
    return e;
}

// Only S3 sends an ETag with every object. Other servers answer 200, too.
static enum err take_etag(struct request *r)
{
    struct slice etag = ks3_header(buf_slice(&r->fetch.head), "etag");
    if (!etag.n || etag.n >= KBUCKET_ETAG_MAX ||
        !slice_eq_str(etag, ks3_printable(etag, &r->mem))) {
        return kbucket_fail(r->c, ERR_IO, "the response has no ETag, so it is not from S3");
    }
    snprintf(r->c->etag, sizeof(r->c->etag), "%.*s", SLICE_ARG(etag));
    return ERR_OK;
}

// The ETag is the MD5 of the content, except after a multipart upload or with keys of KMS.
static enum err compare_etag(struct request *r, const uint8_t md5[KBUCKET_MD5])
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

// ---- the calls

// Some stores refuse all conditions, as Backblaze does. Some releases of Ceph send an ETag with
// quotes, and match it only without them.
static enum err send_write(struct request *r)
{
    enum err e = send_request(r);
    if (r->etag && r->fetch.status == 501) {
        r->etag = NULL;
        return send_request(r);
    }
    size_t n = r->etag && *r->etag == '"' ? strcspn(r->etag + 1, "\"") : 0;
    if (n && r->fetch.status == 412) {
        r->etag = arena_fmt(&r->mem, "%.*s", (int)n, r->etag + 1);
        return send_request(r);
    }
    return e;
}

static enum err put(struct kbucket_call *c, const char *name, const struct kbucket_body *body,
                    const char *etag)
{
    struct request r;
    request_init(&r, c, "PUT", name);
    r.body = body;
    r.etag = etag;
    r.fetch.upload = (struct env_upload){body->size, body->read, body->ctx};
    r.fetch.stall_ms += (int32_t)(body->size / STORED_BYTES_PER_MS);
    enum err e = send_write(&r);
    if (e == ERR_NOTFOUND) {
        e = etag ? ERR_EXISTS : ERR_IO;
    }
    e = e ? e : take_etag(&r);
    return request_fini(&r, e || !r.s->checks_checksums ? e : compare_etag(&r, body->md5));
}

static enum err get(struct kbucket_call *c, const char *name, size_t max, struct buf *to)
{
    struct request r;
    request_init(&r, c, "GET", name);
    r.fetch.bytes_max = max;
    enum err e = send_request(&r);
    e = r.fetch.is_too_long ? ERR_LIMIT : e;
    e = e ? e : take_etag(&r);
    if (!e && r.s->checks_checksums) {
        uint8_t md5[KBUCKET_MD5];
        kbucket_md5(buf_slice(&r.fetch.body), md5);
        e = compare_etag(&r, md5);
    }
    if (!e && !to->p) {
        *to = r.fetch.body;
        r.fetch.body = (struct buf){0};
    } else if (!e) {
        buf_put_slice(to, buf_slice(&r.fetch.body));
    }
    return request_fini(&r, e);
}

// Some stores answer with 200 and the range, and some with 200 and the whole object.
static enum err check_range(struct request *r, uint64_t at, size_t n)
{
    const struct env_fetch *f = &r->fetch;
    struct slice header = ks3_header(buf_slice(&f->head), "content-range");
    struct ks3_range range;
    if (!header.p && f->status == 200) {
        if (at > 0) {
            return kbucket_fail(r->c, ERR_DENIED, "the store does not serve ranges of objects");
        }
        return f->into_n < n ? ERR_CUT : ERR_OK;
    }
    if (!ks3_range_parse(header, &range) || (uint64_t)range.first != at) {
        return kbucket_fail(r->c, ERR_IO, "the store has sent another range than %s", r->range);
    }
    if (range.total >= 0 && (uint64_t)range.total < at + n) {
        return ERR_CUT;
    }
    if (f->into_n < n) {
        return kbucket_fail(r->c, ERR_IO, "the response has only %zu of %zu bytes", f->into_n, n);
    }
    return ERR_OK;
}

static enum err get_range(struct kbucket_call *c, const char *name, uint64_t at, uint8_t *p,
                          size_t n)
{
    struct request r;
    request_init(&r, c, "GET", name);
    r.range = arena_fmt(&r.mem, "bytes=%llu-%llu", (unsigned long long)at,
                        (unsigned long long)at + n - 1);
    r.fetch.into = p;
    r.fetch.bytes_max = n;
    enum err e = send_request(&r);
    return request_fini(&r, e && !r.fetch.is_too_long ? e : check_range(&r, at, n));
}

static enum err del(struct kbucket_call *c, const char *name)
{
    struct request r;
    request_init(&r, c, "DELETE", name);
    return request_fini(&r, send_request(&r));
}

// *token is empty before the first page, and when no more are wanted.
static enum err list_page(struct kbucket_call *c, const char *prefix, struct buf *token,
                          kbucket_each *each, void *ctx)
{
    struct request r;
    struct ks3_page page = {0};
    request_init(&r, c, "GET", NULL);
    const char *after = arena_fmt(&r.mem, "%.*s", SLICE_ARG(buf_slice(token)));
    r.query = arena_fmt(&r.mem, "%s%s%sencoding-type=url&list-type=2&prefix=%s",
                        *after ? "continuation-token=" : "", encoded(&r.mem, after, false),
                        *after ? "&" : "", encoded(&r.mem, prefix, false));
    r.fetch.bytes_max = PAGE_BYTES_MAX;
    enum err e = send_request(&r);
    if (!e && (!ks3_page_parse(buf_slice(&r.fetch.body), prefix, &r.mem, &page) ||
               (page.token && strcmp(page.token, after) == 0))) {
        e = kbucket_fail(c, ERR_CORRUPT, "the response is no list of these objects");
    }
    bool wants_more = !e;
    for (size_t i = 0; i < page.objects_n && wants_more; i++) {
        wants_more = each(ctx, page.objects[i].name, page.objects[i].size);
    }
    buf_clear(token);
    buf_put_slice(token, slice_str(wants_more ? page.token : NULL));
    return request_fini(&r, e);
}

static enum err list(struct kbucket_call *c, const char *prefix, kbucket_each *each, void *ctx)
{
    struct buf token = {0};
    enum err e = list_page(c, prefix, &token, each, ctx);
    for (int pages = 1; token.n && !e; pages++) {
        e = pages < PAGES_MAX && !c->is_cancelled
                ? list_page(c, prefix, &token, each, ctx)
                : kbucket_fail(c, ERR_IO, "the list was given up after %d pages", pages);
    }
    buf_fini(&token);
    return e;
}

// ---- the address

// A dot would break the match with the server's certificate.
static bool fits_host_name(const char *bucket, struct slice host, bool has_tls)
{
    const char *letters = has_tls ? "abcdefghijklmnopqrstuvwxyz0123456789-"
                                  : "abcdefghijklmnopqrstuvwxyz0123456789-.";
    bool is_address = host.p[0] == '[' || strspn((const char *)host.p, "0123456789.:") >= host.n;
    return !is_address && !bucket[strspn(bucket, letters)];
}

static void find_address(struct s3 *s, const struct kremote_settings *set)
{
    struct arena *mem = &s->bucket.mem;
    const char *url = *set->endpoint ? set->endpoint : ks3_amazon_url("s3", set->region, mem);
    bool has_tls = strncasecmp(url, "https:", 6) == 0;
    const char *rest = strstr(url, "://");
    must(rest);
    struct slice host = slice_of(rest + 3, strcspn(rest + 3, "/"));
    const char *path = rest + 3 + host.n;
    s->scheme = has_tls ? "https" : "http";
    // The host is signed, and a proxy may drop the usual port from it.
    const char *port = has_tls ? ":443" : ":80";
    host.n -= slice_ends_with(host, port) ? strlen(port) : 0;
    if (set->has_path_style || !fits_host_name(set->bucket, host, has_tls)) {
        s->host = arena_fmt(mem, "%.*s", SLICE_ARG(host));
        s->path = arena_fmt(mem, "%s/%s", path, encoded(mem, set->bucket, false));
    } else {
        s->host = arena_fmt(mem, "%s.%.*s", set->bucket, SLICE_ARG(host));
        s->path = arena_fmt(mem, "%s", path);
    }
}

static void fini(struct kbucket *b)
{
    ks3_credentials_fini(&((struct s3 *)b)->credentials);
}

struct kbucket *kbucket_s3_new(struct env *env, const struct kremote_settings *set)
{
    static const struct kbucket_ops ops = {put, get, get_range, del, list, fini};
    struct s3 *s = mem_alloc(sizeof(*s));
    *s = (struct s3){.bucket = {.ops = &ops, .env = env},
                     .call_timeout_ms = set->call_timeout_ms,
                     .attempt_timeout_ms = set->attempt_timeout_ms,
                     .checks_certificates = set->checks_certificates,
                     .checks_checksums = set->checks_checksums};
    struct arena *mem = &s->bucket.mem;
    s->bucket.name = arena_fmt(mem, "s3://%s", set->bucket);
    s->region = arena_fmt(mem, "%s", set->region);
    // That class is the default, and some stores know no classes.
    s->storage_class =
        strcmp(set->storage_class, "STANDARD") == 0 ? "" : arena_fmt(mem, "%s", set->storage_class);
    find_address(s, set);
    ks3_credentials_init(&s->credentials, set, mem);
    return &s->bucket;
}
