// SPDX-License-Identifier: Apache-2.0
//
// A bucket of S3: its address, and the calls that read and delete. upload.c has those that write.
#include <strings.h>

#include "base/slice_text.h"
#include "broker/outbound/bucket/request.h"
#include "broker/outbound/bucket/upload.h"

enum { PAGES_MAX = 1000 * 1000 };

// ---- the calls

static enum err get(struct kbucket_call *c, const char *name, size_t max, struct buf *to)
{
    struct ks3_request r;
    ks3_request_init(&r, c, "GET", name);
    r.fetch.bytes_max = max;
    enum err e = ks3_request_send(&r);
    e = r.fetch.is_too_long ? ERR_LIMIT : e;
    e = e ? e : ks3_request_take_etag(&r);
    if (!e && r.s->checks_checksums) {
        uint8_t md5[KBUCKET_MD5];
        kbucket_md5(buf_slice(&r.fetch.body), md5);
        e = ks3_request_compare_etag(&r, md5);
    }
    if (!e && !to->p) {
        *to = r.fetch.body;
        r.fetch.body = (struct buf){0};
    } else if (!e) {
        buf_put_slice(to, buf_slice(&r.fetch.body));
    }
    return ks3_request_fini(&r, e);
}

// Some stores answer with 200 and the range, and some with 200 and the whole object.
static enum err check_range(struct ks3_request *r, uint64_t at, size_t n)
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
    struct ks3_request r;
    ks3_request_init(&r, c, "GET", name);
    r.range = arena_fmt(&r.mem, "bytes=%llu-%llu", (unsigned long long)at,
                        (unsigned long long)at + n - 1);
    r.fetch.into = p;
    r.fetch.bytes_max = n;
    enum err e = ks3_request_send(&r);
    return ks3_request_fini(&r, e && !r.fetch.is_too_long ? e : check_range(&r, at, n));
}

static enum err del(struct kbucket_call *c, const char *name)
{
    struct ks3_request r;
    ks3_request_init(&r, c, "DELETE", name);
    return ks3_request_fini(&r, ks3_request_send(&r));
}

// *token is empty before the first page, and when no more are wanted.
static enum err list_page(struct kbucket_call *c, const char *prefix, struct buf *token,
                          kbucket_each *each, void *ctx)
{
    struct ks3_request r;
    struct ks3_page page = {0};
    ks3_request_init(&r, c, "GET", NULL);
    const char *after = arena_fmt(&r.mem, "%.*s", SLICE_ARG(buf_slice(token)));
    r.query = arena_fmt(&r.mem, "%s%s%sencoding-type=url&list-type=2&prefix=%s",
                        *after ? "continuation-token=" : "", ks3_encoded(&r.mem, after, false),
                        *after ? "&" : "", ks3_encoded(&r.mem, prefix, false));
    r.fetch.bytes_max = KS3_PAGE_BYTES_MAX;
    enum err e = ks3_request_send(&r);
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
    return ks3_request_fini(&r, e);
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

static void find_address(struct ks3 *s, const struct kremote_settings *set)
{
    struct arena *mem = &s->bucket.mem;
    const char *url = *set->endpoint ? set->endpoint : kaws_s3_url(&set->aws, set->region, mem);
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
        s->path = arena_fmt(mem, "%s/%s", path, ks3_encoded(mem, set->bucket, false));
    } else {
        s->host = arena_fmt(mem, "%s.%.*s", set->bucket, SLICE_ARG(host));
        s->path = arena_fmt(mem, "%s", path);
    }
    s->proxy = kaws_proxy(&set->aws, arena_fmt(mem, "%s://%s", s->scheme, s->host), mem);
}

static void fini(struct kbucket *b)
{
    ks3_credentials_fini(&((struct ks3 *)b)->credentials);
}

struct kbucket *kbucket_s3_new(struct env *env, const struct kremote_settings *set)
{
    static const struct kbucket_ops ops = {ks3_put,           get, get_range, del, list,
                                           ks3_abort_uploads, fini};
    struct ks3 *s = mem_alloc(sizeof(*s));
    *s = (struct ks3){.bucket = {.ops = &ops, .env = env, .part_bytes = (uint64_t)set->part_bytes},
                      .attempts = set->attempts,
                      .no_parts_until_ns = INT64_MIN,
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
    s->own_folder = arena_fmt(mem, "%s" KREMOTE_OWN_FOLDER, set->prefix);
    find_address(s, set);
    ks3_credentials_init(&s->credentials, set, mem);
    return &s->bucket;
}
