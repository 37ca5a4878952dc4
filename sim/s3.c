// SPDX-License-Identifier: Apache-2.0
#include "sim/s3.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "base/base64.h"
#include "base/crc32c.h"
#include "base/must.h"
#include "base/slice_text.h"

enum { PAGE_MAX = 1000, PARTS_MAX = 10000 };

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

static void fmt_etag(char etag[MD5_HEX + 3], struct slice content)
{
    struct md5 m = md5_of(content);
    md5_end_hex(&m, etag + 1);
    etag[0] = etag[MD5_HEX + 1] = '"';
    etag[MD5_HEX + 2] = '\0';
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
    fmt_etag(o->etag, content);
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

static void end_upload(struct s3 *s, struct s3_upload *u)
{
    for (size_t i = 0; i < u->parts_n; i++) {
        buf_fini(&u->parts[i]);
    }
    mem_free(u->parts);
    mem_free(u->name);
    *u = s->uploads[--s->uploads_n];
}

void s3_fini(struct s3 *s)
{
    while (s->uploads_n) {
        end_upload(s, s->uploads);
    }
    mem_free(s->uploads);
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

static void put_key(struct buf *to, const char *name, bool escapes)
{
    buf_fmt(to, "<Key>");
    for (const char *c = name; *c; c++) {
        bool is_special = strchr(escapes ? "&<>%+ " : "&<>", *c);
        buf_fmt(to, !is_special ? "%c" : escapes ? "%%%02X" : "&#%d;", *c);
    }
    buf_fmt(to, "</Key>");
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
        buf_fmt(&a->body, "<Contents>");
        put_key(&a->body, v[i].object->name, escapes);
        buf_fmt(&a->body, "<Size>%zu</Size></Contents>", v[i].object->bytes.n);
    }
    buf_fmt(&a->body, "</ListBucketResult>");
}

// ---- multipart uploads

static void create_upload(struct s3 *s, const char *name, struct s3_response *a)
{
    mem_grow((void **)&s->uploads, &s->uploads_cap, s->uploads_n + 1, sizeof(*s->uploads));
    s->uploads[s->uploads_n++] =
        (struct s3_upload){.name = mem_strdup(name), .id = ++s->uploads_begun};
    a->status = 200;
    buf_fmt(&a->body,
            "<InitiateMultipartUploadResult><UploadId>%" PRIu64
            "+/=</UploadId></InitiateMultipartUploadResult>",
            s->uploads_begun);
}

static void put_part(struct s3_upload *u, const struct s3_request *q, struct s3_response *a,
                     struct arena *mem)
{
    size_t number = strtoull(parameter(q, "partNumber", mem), NULL, 10);
    must(number >= 1);
    must(number <= PARTS_MAX);
    if (!has_right_digest(q, mem)) {
        s3_refuse(a, 400, "BadDigest");
        return;
    }
    for (size_t cap = u->parts_n; u->parts_n < number; u->parts[u->parts_n++] = (struct buf){0}) {
        mem_grow((void **)&u->parts, &cap, number, sizeof(*u->parts));
    }
    char etag[MD5_HEX + 3];
    fmt_etag(etag, q->body);
    buf_clear(&u->parts[number - 1]);
    buf_put_slice(&u->parts[number - 1], q->body);
    a->status = 200;
    buf_fmt(&a->head, "ETag: %s\n", etag);
}

// The request must name every part, in the very form that the broker uses. Like S3, the store
// reports a failure in the body of a success.
static void complete_upload(struct s3 *s, struct s3_upload *u, const struct s3_request *q,
                            struct s3_response *a)
{
    struct buf whole = {0}, expected = {0};
    for (size_t i = 0; i < u->parts_n; i++) {
        char etag[MD5_HEX + 3];
        fmt_etag(etag, buf_slice(&u->parts[i]));
        buf_fmt(&expected, "<Part><PartNumber>%zu</PartNumber><ETag>%s</ETag></Part>", i + 1, etag);
        buf_put_slice(&whole, buf_slice(&u->parts[i]));
    }
    buf_fmt(&expected, "</CompleteMultipartUpload>");
    struct slice parts = q->body;
    (void)slice_cut(&parts, '>');
    if (slice_eq(parts, buf_slice(&expected))) {
        write_object(s, u->name, buf_slice(&whole), false);
        end_upload(s, u);
        a->status = 200;
        buf_fmt(&a->body, "<CompleteMultipartUploadResult></CompleteMultipartUploadResult>");
    } else {
        s3_refuse(a, 200, "InvalidPart");
    }
    buf_fini(&whole);
    buf_fini(&expected);
}

static void continue_upload(struct s3 *s, const char *name, const struct s3_request *q,
                            struct s3_response *a, struct arena *mem)
{
    uint64_t id = strtoull(parameter(q, "uploadId", mem), NULL, 10);
    size_t i = 0;
    while (i < s->uploads_n && (s->uploads[i].id != id || strcmp(s->uploads[i].name, name) != 0)) {
        i++;
    }
    if (i == s->uploads_n) {
        s3_refuse(a, 404, "NoSuchUpload");
    } else if (strcmp(q->method, "PUT") == 0) {
        put_part(&s->uploads[i], q, a, mem);
    } else if (strcmp(q->method, "POST") == 0) {
        complete_upload(s, &s->uploads[i], q, a);
    } else {
        must(strcmp(q->method, "DELETE") == 0);
        end_upload(s, &s->uploads[i]);
        a->status = 204;
    }
}

static void list_uploads(const struct s3 *s, const char *prefix, struct s3_response *a)
{
    a->status = 200;
    buf_fmt(&a->body, "<ListMultipartUploadsResult><IsTruncated>false</IsTruncated>");
    for (size_t i = 0; i < s->uploads_n; i++) {
        if (slice_has_prefix(slice_str(s->uploads[i].name), slice_str(prefix))) {
            buf_fmt(&a->body, "<Upload>");
            put_key(&a->body, s->uploads[i].name, false);
            buf_fmt(&a->body,
                    "<UploadId>%" PRIu64
                    "+/=</UploadId><Initiated>1972-01-01T00:00:00.000Z</Initiated></Upload>",
                    s->uploads[i].id);
        }
    }
    buf_fmt(&a->body, "</ListMultipartUploadsResult>");
}

// ---- all requests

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
    if (parameter(q, "uploadId", mem)) {
        continue_upload(s, name, q, a, mem);
    } else if (parameter(q, "uploads", mem) && reads) {
        list_uploads(s, parameter(q, "prefix", mem), a);
    } else if (parameter(q, "uploads", mem)) {
        create_upload(s, name, a);
    } else if (reads && !*name) {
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
