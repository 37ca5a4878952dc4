// SPDX-License-Identifier: Apache-2.0
//
// An object that is larger than a part goes as a multipart upload: one part after another, each
// with its own MD5, timeouts and attempts. No part is held in memory. An upload that fails is
// aborted, because the store bills its parts.
#include "broker/outbound/bucket/upload.h"

#include <stdatomic.h>
#include <stdio.h>

#include "base/give_way.h"
#include "broker/outbound/bucket/request.h"

enum {
    STORED_BYTES_PER_MS = 10 * 1000, // at least, by a store that is silent after an upload
    PACED_BYTES = 16 * 1024,         // at a time; S3 ends a request after 20 s of silence
    PIECE_BYTES = 64 * 1024,
    PART_ATTEMPTS = 5, // more than usual, because all earlier parts are at stake
    ABORT_MS = 10 * 1000,
    LAST_ABORT_MS = 1000,           // after a cancellation
    RESULT_BYTES_MAX = 1024 * 1024, // the store sends blanks while it joins the parts
    NO_PARTS_MS = 60 * 60 * 1000,
    PAGES_MAX = 100
};

struct upload {
    struct kbucket_call *c;
    struct ks3 *s;
    const char *name;
    const struct kbucket_body *body;
    const char *storage_class;
    uint64_t at;      // where the present request begins in the body
    const char *id;   // encoded; NULL: no multipart upload has begun
    struct buf parts; // the body of the request that completes it
    struct arena mem;
};

// ---- requests with a range of the body

static enum err read_range(void *upload, uint64_t at, uint8_t *p, size_t n)
{
    struct upload *u = upload;
    return kbucket_take(u->c, u->body, u->at + at, p, n);
}

static void begin_range(struct ks3_request *r, struct upload *u, uint64_t at, uint64_t size,
                        const uint8_t *md5)
{
    bool is_paced = u->c->is_paced && u->s->bucket.pace.rate < INT64_MAX;
    ks3_request_init(r, u->c, "PUT", u->name);
    u->at = at;
    r->md5 = md5;
    r->fetch.upload = (struct env_upload){size, read_range, u, is_paced ? PACED_BYTES : 0};
    r->fetch.stall_ms += (int32_t)(size / STORED_BYTES_PER_MS);
}

static enum err end_range(struct ks3_request *r, enum err e)
{
    e = e ? e : ks3_request_take_etag(r);
    return ks3_request_fini(r,
                            e || !r->s->checks_checksums ? e : ks3_request_compare_etag(r, r->md5));
}

// Some stores refuse all conditions, as Backblaze and Alibaba do. Some releases of Ceph send an
// ETag with quotes, and match it only without them.
static enum err send_whole(struct ks3_request *r)
{
    enum err e = ks3_request_send(r);
    if (r->etag && r->refusal.is_unsupported) {
        r->etag = NULL;
        return ks3_request_send(r);
    }
    size_t n = r->etag && *r->etag == '"' ? strcspn(r->etag + 1, "\"") : 0;
    if (n && r->fetch.status == 412) {
        r->etag = arena_fmt(&r->mem, "%.*s", (int)n, r->etag + 1);
        return ks3_request_send(r);
    }
    return e;
}

static enum err put_whole(struct upload *u, const uint8_t md5[KBUCKET_MD5], const char *etag)
{
    struct ks3_request r;
    begin_range(&r, u, 0, u->body->size, md5);
    r.etag = etag;
    r.is_urgent = etag; // some stores ignore the condition, so it must follow its caller's read
    r.storage_class = u->storage_class;
    return end_range(&r, send_whole(&r));
}

// ---- the steps of a multipart upload

static void be_patient(struct ks3_request *r)
{
    r->is_repeatable = true;
    r->attempts = r->s->attempts ? r->s->attempts : PART_ATTEMPTS;
}

static enum err create(struct upload *u)
{
    struct ks3_request r;
    ks3_request_init(&r, u->c, "POST", u->name);
    r.query = "uploads=";
    r.storage_class = u->storage_class;
    r.result = "UploadId";
    r.is_repeatable = true;
    r.fetch.upload.read = kbucket_read_slice;
    enum err e = ks3_request_send(&r);
    struct slice id = kaws_element(buf_slice(&r.fetch.body), "UploadId", &r.mem);
    if (!e && !id.n) {
        e = kbucket_fail(u->c, ERR_IO, "the response has no id of an upload");
    }
    u->id = e ? NULL : ks3_encoded(&u->mem, (const char *)id.p, false);
    return ks3_request_fini(&r, e);
}

static enum err put_part(struct upload *u, const struct kbucket_sum *sum, size_t i)
{
    uint64_t at = i * sum->part_bytes, left = sum->size - at;
    struct ks3_request r;
    begin_range(&r, u, at, left < sum->part_bytes ? left : sum->part_bytes,
                sum->parts.p + i * KBUCKET_MD5);
    r.query = arena_fmt(&r.mem, "partNumber=%zu&uploadId=%s", i + 1, u->id);
    be_patient(&r);
    enum err e = end_range(&r, ks3_request_send(&r));
    if (e) {
        return kbucket_fail(u->c, e, "part %zu: %s", i + 1, u->c->why);
    }
    buf_fmt(&u->parts, "<Part><PartNumber>%zu</PartNumber><ETag>", i + 1);
    for (const char *letter = u->c->etag; *letter; letter++) {
        buf_fmt(&u->parts, strchr("&<>", *letter) ? "&#%d;" : "%c", *letter);
    }
    buf_fmt(&u->parts, "</ETag></Part>");
    return ERR_OK;
}

// However often it is sent, it takes effect only once.
static enum err complete(struct upload *u)
{
    struct slice text = buf_slice(&u->parts);
    struct ks3_request r;
    ks3_request_init(&r, u->c, "POST", u->name);
    r.query = arena_fmt(&r.mem, "uploadId=%s", u->id);
    r.content_type = "application/xml";
    r.result = "CompleteMultipartUploadResult";
    r.fetch.upload = (struct env_upload){.size = text.n, .read = kbucket_read_slice, .ctx = &text};
    r.fetch.bytes_max = RESULT_BYTES_MAX;
    r.fetch.stall_ms += (int32_t)(u->body->size / STORED_BYTES_PER_MS);
    be_patient(&r);
    enum err e = ks3_request_send(&r);
    struct slice etag = kaws_element(buf_slice(&r.fetch.body), "ETag", &r.mem);
    snprintf(u->c->etag, sizeof(u->c->etag), "%s", kaws_printable(etag, &r.mem));
    return ks3_request_fini(&r, e);
}

// It is sent even if the call is cancelled.
static enum err abort_upload(struct kbucket_call *c, const char *name, const char *id)
{
    struct ks3_request r;
    ks3_request_init(&r, c, "DELETE", name);
    r.query = arena_fmt(&r.mem, "uploadId=%s", id);
    r.is_repeatable = true;
    r.fetch.cancel = c->is_cancelled ? NULL : r.fetch.cancel;
    r.timeout_ms = r.fetch.cancel ? ABORT_MS : LAST_ABORT_MS;
    enum err e = ks3_request_send(&r);
    return ks3_request_fini(&r, e == ERR_NOTFOUND ? ERR_OK : e);
}

// Without the right to abort, each retry of the caller would leave more parts behind.
static void give_up(struct upload *u)
{
    char why[KBUCKET_WHY_MAX];
    memcpy(why, u->c->why, sizeof(why));
    if (abort_upload(u->c, u->name, u->id) == ERR_DENIED) {
        u->s->no_parts_until_ns = mono_add_ms(kbucket_now(u->c), NO_PARTS_MS).ns;
        log_warn(&u->s->bucket.env->log,
                 "the parts of a failed upload stay in %s, so for an hour each object goes in one "
                 "request; grant s3:AbortMultipartUpload: %s",
                 u->s->bucket.name, u->c->why);
    }
    memcpy(u->c->why, why, sizeof(why));
}

static enum err put_parts(struct upload *u, const struct kbucket_sum *sum)
{
    enum err e = create(u);
    buf_fmt(&u->parts,
            "<CompleteMultipartUpload xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\">");
    for (size_t i = 0; !e && i < sum->parts.n / KBUCKET_MD5; i++) {
        e = u->c->is_cancelled ? kbucket_fail(u->c, ERR_IO, "the call was cancelled")
                               : put_part(u, sum, i);
    }
    buf_fmt(&u->parts, "</CompleteMultipartUpload>");
    e = e ? e : complete(u);
    if (e && u->id) {
        give_up(u);
    }
    return e;
}

// ---- large objects

// A body has the checksums of its parts or that of the whole. This makes both, and compares.
static enum err sum_again(struct upload *u, struct kbucket_sum *sum, uint8_t md5[KBUCKET_MD5])
{
    const struct kbucket_body *body = u->body;
    uint8_t *piece = arena_alloc(&u->mem, PIECE_BYTES);
    struct md5 whole;
    md5_init(&whole);
    kbucket_sum_init(sum, u->c, body->size);
    sum->part_bytes = body->sum ? body->sum->part_bytes : sum->part_bytes;
    while (sum->size < body->size) {
        uint64_t left = body->size - sum->size;
        size_t n = left < PIECE_BYTES ? (size_t)left : PIECE_BYTES;
        if (u->c->is_cancelled || body->read(body->ctx, sum->size, piece, n)) {
            return kbucket_fail(u->c, ERR_IO,
                                "the content cannot be read, or the call was cancelled");
        }
        md5_add(&whole, slice_of(piece, n));
        kbucket_sum_add(sum, slice_of(piece, n));
        give_way();
    }
    md5_end(&whole, md5);
    kbucket_sum_end(sum, &(struct kbucket_body){0});
    bool is_same = body->sum ? slice_eq(buf_slice(&sum->parts), buf_slice(&body->sum->parts))
                             : memcmp(md5, body->md5, KBUCKET_MD5) == 0;
    return is_same ? ERR_OK
                   : kbucket_fail(u->c, ERR_CORRUPT, "the content does not match its checksum");
}

static enum err put_unparted(struct upload *u, const char *etag)
{
    if (!u->body->sum) {
        return put_whole(u, u->body->md5, etag);
    }
    struct kbucket_sum sum;
    uint8_t md5[KBUCKET_MD5];
    enum err e = sum_again(u, &sum, md5);
    kbucket_sum_fini(&sum);
    return e ? e : put_whole(u, md5, etag);
}

// A policy, a proxy or a simple store may allow only plain writes.
static enum err put_large(struct upload *u)
{
    struct kbucket_sum own = {0};
    uint8_t md5[KBUCKET_MD5];
    const struct kbucket_sum *given = u->body->sum;
    enum err e = given ? ERR_OK : sum_again(u, &own, md5);
    e = e ? e : put_parts(u, given ? given : &own);
    kbucket_sum_fini(&own);
    if (e != ERR_DENIED) {
        return e;
    }
    const char *why = arena_fmt(&u->mem, "%s", u->c->why);
    e = put_unparted(u, NULL);
    if (!e && !atomic_exchange(&u->s->has_told_of_parts, true)) {
        log_warn(&u->s->bucket.env->log,
                 "%s refuses a multipart upload, so the object went in one request: %s",
                 u->s->bucket.name, why);
    }
    return e;
}

enum err ks3_put(struct kbucket_call *c, const char *name, const struct kbucket_body *body,
                 const char *etag)
{
    struct ks3 *s = (struct ks3 *)c->bucket;
    bool is_own = slice_has_prefix(slice_str(name), slice_str(s->own_folder));
    struct upload u = {.c = c,
                       .s = s,
                       .name = name,
                       .body = body,
                       .storage_class = is_own ? "" : s->storage_class};
    bool has_parts =
        body->size > s->bucket.part_bytes && !etag && kbucket_now(c).ns >= s->no_parts_until_ns;
    enum err e = has_parts ? put_large(&u) : put_unparted(&u, etag);
    buf_fini(&u.parts);
    arena_fini(&u.mem);
    return e != ERR_NOTFOUND ? e : etag ? ERR_EXISTS : ERR_IO;
}

// ---- uploads that nobody has ended

struct sweep {
    struct kbucket_call *c;
    const char *prefix;
    int64_t age_ms;
    kbucket_is_own *is_own;
    const char *name, *id; // of the upload behind which the next page begins; NULL: none
    struct arena mem;
};

// The store's own clock tells the age, if the response has it.
static enum err abort_old(struct sweep *x, struct ks3_request *r)
{
    struct wall now;
    if (!ks3_date_parse(ks3_header(buf_slice(&r->fetch.head), "date"), &now)) {
        now = kbucket_wall(x->c);
    }
    struct slice rest = buf_slice(&r->fetch.body);
    enum err e = ERR_OK;
    for (struct ks3_upload u; !e && ks3_next_upload(&rest, &r->mem, &u);) {
        if (x->c->is_cancelled) {
            e = kbucket_fail(x->c, ERR_IO, "the call was cancelled");
        } else if (now.ms - u.began.ms > x->age_ms &&
                   slice_has_prefix(slice_str(u.name), slice_str(x->prefix)) &&
                   x->is_own(x->prefix, u.name)) {
            e = abort_upload(x->c, u.name, ks3_encoded(&r->mem, u.id, false));
        }
    }
    return e;
}

static enum err sweep_page(struct sweep *x)
{
    struct ks3_request r;
    ks3_request_init(&r, x->c, "GET", NULL);
    const char *prefix = ks3_encoded(&r.mem, x->prefix, false);
    r.query = x->name ? arena_fmt(&r.mem, "key-marker=%s&prefix=%s&upload-id-marker=%s&uploads=",
                                  ks3_encoded(&r.mem, x->name, false), prefix,
                                  ks3_encoded(&r.mem, x->id, false))
                      : arena_fmt(&r.mem, "prefix=%s&uploads=", prefix);
    r.fetch.bytes_max = KS3_PAGE_BYTES_MAX;
    enum err e = ks3_request_send(&r);
    struct slice xml = buf_slice(&r.fetch.body);
    bool has_more = slice_eq_str(kaws_element(xml, "IsTruncated", &r.mem), "true");
    x->name = has_more ? (const char *)kaws_element(xml, "NextKeyMarker", &x->mem).p : NULL;
    x->id = (const char *)kaws_element(xml, "NextUploadIdMarker", &x->mem).p;
    return ks3_request_fini(&r, e ? e : abort_old(x, &r));
}

enum err ks3_abort_uploads(struct kbucket_call *c, const char *prefix, int64_t age_ms,
                           kbucket_is_own *is_own)
{
    struct sweep x = {.c = c, .prefix = prefix, .age_ms = age_ms, .is_own = is_own};
    enum err e = sweep_page(&x);
    for (int pages = 1; !e && x.name && *x.name && pages < PAGES_MAX; pages++) {
        e = sweep_page(&x);
    }
    arena_fini(&x.mem);
    return e;
}
