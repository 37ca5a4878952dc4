// SPDX-License-Identifier: Apache-2.0
#include "sim/s3.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "base/base64.h"
#include "base/crc32c.h"
#include "base/must.h"

enum { PAGE_MAX = 1000 };

// ---- objects

// The index of the first object whose name is not below this one.
static size_t seek(const struct s3 *s, const char *name)
{
    size_t low = 0, high = s->n;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (strcmp(s->v[middle].name, name) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

struct s3_object *s3_get(const struct s3 *s, const char *name)
{
    size_t i = seek(s, name);
    return i < s->n && strcmp(s->v[i].name, name) == 0 ? &s->v[i] : NULL;
}

static struct md5 md5_of(struct slice bytes)
{
    struct md5 m;
    md5_init(&m);
    md5_add(&m, bytes);
    return m;
}

static void write_object(struct s3 *s, const char *name, struct slice content, bool is_outdated)
{
    struct s3_object *o = s3_get(s, name);
    if (!o) {
        size_t i = seek(s, name);
        mem_grow((void **)&s->v, &s->cap, s->n + 1, sizeof(*s->v));
        o = &s->v[i];
        memmove(o + 1, o, (s->n++ - i) * sizeof(*o));
        *o = (struct s3_object){.name = mem_strdup(name)};
    }
    struct md5 m = md5_of(content);
    md5_end_hex(&m, o->etag + 1);
    o->etag[0] = o->etag[MD5_HEX + 1] = '"';
    o->is_outdated = is_outdated;
    buf_clear(&o->bytes);
    buf_put_slice(&o->bytes, content);
    if (s->on_put) {
        s->on_put(s->owner, o);
    }
}

void s3_put(struct s3 *s, const char *name, struct slice content)
{
    write_object(s, name, content, false);
}

static void free_object(struct s3_object *o)
{
    mem_free(o->name);
    buf_fini(&o->bytes);
}

void s3_del(struct s3 *s, const char *name)
{
    struct s3_object *o = s3_get(s, name);
    if (!o || s->ignores_deletions) {
        return;
    }
    if (s->on_delete) {
        s->on_delete(s->owner, o);
    }
    free_object(o);
    memmove(o, o + 1, (size_t)(s->v + --s->n - o) * sizeof(*o));
}

void s3_fini(struct s3 *s)
{
    for (size_t i = 0; i < s->n; i++) {
        free_object(&s->v[i]);
    }
    mem_free(s->v);
}

// ---- the parts of a request

// Null: there is no such header.
static struct slice header(const struct s3_request *q, const char *name)
{
    size_t n = strlen(name);
    for (struct slice rest = q->headers; rest.n;) {
        const uint8_t *end = memchr(rest.p, '\n', rest.n);
        must(end);
        struct slice line = slice_head(rest, (size_t)(end - rest.p));
        if (line.n > n && line.p[n] == ':' && strncasecmp((const char *)line.p, name, n) == 0) {
            return slice_trim(slice_skip(line, n + 1));
        }
        rest = slice_skip(rest, line.n + 1);
    }
    return SLICE_NULL;
}

// Decodes a part of a URL, which ends before one of the characters `ends`.
static const char *unescape(const char *text, const char *ends, struct arena *mem)
{
    size_t n = strcspn(text, ends);
    char *plain = arena_zalloc(mem, n + 1), *to = plain;
    for (size_t i = 0; i < n; i++) {
        if (text[i] == '%' && i + 2 < n) {
            *to++ = (char)strtol((char[]){text[i + 1], text[i + 2], '\0'}, NULL, 16);
            i += 2;
        } else {
            *to++ = text[i];
        }
    }
    return plain;
}

// NULL: there is no such parameter.
static const char *parameter(const struct s3_request *q, const char *name, struct arena *mem)
{
    size_t n = strlen(name);
    for (const char *at = strchr(q->url, '?'); at; at = strchr(at + 1, '&')) {
        if (strncmp(at + 1, name, n) == 0 && at[1 + n] == '=') {
            return unescape(at + n + 2, "&", mem);
        }
    }
    return NULL;
}

// ---- requests

void s3_refuse(struct s3_response *a, int status, const char *code)
{
    a->status = status;
    buf_fmt(&a->body,
            "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n"
            "<Error><Code>%s</Code><Message>The store is simulated.</Message></Error>",
            code);
}

static bool has_right_digest(const struct s3_request *q, struct arena *mem)
{
    uint8_t digest[MD5_BYTES];
    struct md5 m = md5_of(q->body);
    md5_end(&m, digest);
    struct slice claimed = header(q, "content-md5");
    return !claimed.p || slice_eq_str(claimed, base64_text(slice_of(digest, MD5_BYTES), mem));
}

static void put(struct s3 *s, const char *name, const struct s3_request *q, struct s3_response *a,
                struct arena *mem)
{
    const struct s3_object *was = s3_get(s, name);
    struct slice wanted = header(q, "if-match");
    bool is_outdated = (wanted.p && (!was || !slice_eq_str(wanted, was->etag))) ||
                       (was && header(q, "if-none-match").p) ||
                       (was && was->is_outdated && q->is_late); // that write has undone a later one
    if (!has_right_digest(q, mem)) {
        s3_refuse(a, 400, "BadDigest");
    } else if (is_outdated && !s->ignores_conditions) {
        s3_refuse(a, was ? 412 : 404, was ? "PreconditionFailed" : "NoSuchKey");
    } else {
        write_object(s, name, q->body, is_outdated);
        a->status = 200;
        buf_fmt(&a->head, "ETag: %s\n", s3_get(s, name)->etag);
    }
}

static void get(const struct s3_object *o, const struct s3_request *q, struct s3_response *a,
                struct arena *mem)
{
    struct slice range = header(q, "range");
    uint64_t from = 0, to = o->bytes.n;
    if (range.p) {
        char *dash;
        must(slice_has_prefix(range, SLICE_LIT("bytes=")));
        from = strtoull(arena_fmt(mem, "%.*s", SLICE_ARG(range)) + strlen("bytes="), &dash, 10);
        must(*dash == '-');
        uint64_t last = dash[1] ? strtoull(dash + 1, NULL, 10) : to;
        to = last < to ? last + 1 : to;
        if (from >= to) {
            s3_refuse(a, 416, "InvalidRange");
            return;
        }
        buf_fmt(&a->head, "Content-Range: bytes %" PRIu64 "-%" PRIu64 "/%zu\n", from, to - 1,
                o->bytes.n);
    }
    a->status = range.p ? 206 : 200;
    buf_fmt(&a->head, "ETag: %s\n", o->etag);
    buf_put_slice(&a->body, slice_head(slice_skip(buf_slice(&o->bytes), from), to - from));
}

// A list has the order of these numbers, and a token is one of them. So pages neither miss nor
// repeat an object while others come and go.
static uint64_t rank_of(const struct s3_object *o)
{
    return (uint64_t)crc32c(0, slice_str(o->name)) << 32 |
           crc32c(0, slice_head(slice_str(o->name), strlen(o->name) / 2)) | 1;
}

struct ranked {
    uint64_t rank;
    const struct s3_object *object;
};

static int by_rank(const void *a, const void *b)
{
    const struct ranked *x = a, *y = b;
    return (x->rank > y->rank) - (x->rank < y->rank);
}

static void put_entry(struct buf *to, const struct s3_object *o, bool escapes)
{
    buf_fmt(to, "<Contents><Key>");
    for (const char *c = o->name; *c; c++) {
        bool is_special = strchr(escapes ? "&<>%+ " : "&<>", *c);
        buf_fmt(to, !is_special ? "%c" : escapes ? "%%%02X" : "&#%d;", *c);
    }
    buf_fmt(to, "</Key><Size>%zu</Size></Contents>", o->bytes.n);
}

static void list(const struct s3 *s, const struct s3_request *q, struct s3_response *a,
                 struct arena *mem)
{
    const char *prefix = parameter(q, "prefix", mem), *most = parameter(q, "max-keys", mem);
    const char *token = parameter(q, "continuation-token", mem);
    bool escapes = parameter(q, "encoding-type", mem);
    uint64_t after = token ? strtoull(token, NULL, 16) : 0;
    struct ranked *v = arena_alloc(mem, (s->n + 1) * sizeof(*v));
    size_t n = 0, page = s->page_max ? s->page_max : PAGE_MAX;
    for (size_t i = seek(s, prefix ? prefix : "");
         i < s->n && slice_has_prefix(slice_str(s->v[i].name), slice_str(prefix)); i++) {
        v[n] = (struct ranked){rank_of(&s->v[i]), &s->v[i]};
        n += v[n].rank > after;
    }
    qsort(v, n, sizeof(*v), by_rank);
    page = most && strtoull(most, NULL, 10) < page ? strtoull(most, NULL, 10) : page;
    must(page > 0);
    a->status = 200;
    buf_fmt(&a->body, "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<ListBucketResult>%s",
            escapes ? "<EncodingType>url</EncodingType>" : "");
    buf_fmt(&a->body, "<IsTruncated>%s</IsTruncated>", n > page ? "true" : "false");
    if (n > page) {
        buf_fmt(&a->body, "<NextContinuationToken>%" PRIx64 "+/=</NextContinuationToken>",
                v[page - 1].rank);
    }
    for (size_t i = 0; i < n && i < page; i++) {
        put_entry(&a->body, v[i].object, escapes);
    }
    buf_fmt(&a->body, "</ListBucketResult>");
}

static void route(struct s3 *s, const struct s3_request *q, struct s3_response *a,
                  struct arena *mem)
{
    static const char root[] = S3_ENDPOINT "/" S3_BUCKET;
    size_t n = strlen(root);
    if (strncmp(q->url, root, n) != 0 || !strchr("/?", q->url[n])) {
        s3_refuse(a, 404, "NoSuchBucket");
        return;
    }
    const char *name = unescape(q->url + n + (q->url[n] == '/'), "?", mem);
    bool reads = strcmp(q->method, "GET") == 0;
    if (reads && !*name) {
        list(s, q, a, mem);
    } else if (reads && s3_get(s, name)) {
        get(s3_get(s, name), q, a, mem);
    } else if (reads) {
        s3_refuse(a, 404, "NoSuchKey");
    } else if (*name && strcmp(q->method, "PUT") == 0) {
        put(s, name, q, a, mem);
    } else if (*name && strcmp(q->method, "DELETE") == 0) {
        s3_del(s, name);
        a->status = 204;
    } else {
        s3_refuse(a, 501, "NotImplemented");
    }
}

void s3_serve(struct s3 *s, const struct s3_request *q, struct s3_response *a)
{
    struct arena mem = {0};
    route(s, q, a, &mem);
    buf_fmt(&a->head, "Content-Length: %zu\n", a->body.n);
    arena_fini(&mem);
}
