// SPDX-License-Identifier: Apache-2.0
#include "broker/outbound/bucket/response.h"

#include <stdio.h>
#include <strings.h>

#include "base/hex.h"
#include "base/slice_text.h"

struct slice ks3_header(struct slice head, const char *name)
{
    size_t n = strlen(name);
    while (head.n) {
        struct slice line = slice_cut(&head, '\n');
        if (line.n > n && line.p[n] == ':' && strncasecmp((const char *)line.p, name, n) == 0) {
            return slice_trim(slice_skip(line, n + 1));
        }
    }
    return SLICE_NULL;
}

bool ks3_range_parse(struct slice content_range, struct ks3_range *r)
{
    struct slice rest = content_range;
    bool ok = rest.n && slice_eq_str(slice_cut(&rest, ' '), "bytes") &&
              slice_number(slice_cut(&rest, '-'), INT64_MAX - 1, &r->first) &&
              slice_number(slice_cut(&rest, '/'), INT64_MAX - 1, &r->last);
    r->total = -1;
    return ok && r->first <= r->last &&
           (slice_eq_str(rest, "*") ||
            (slice_number(rest, INT64_MAX, &r->total) && r->last < r->total));
}

bool ks3_date_parse(struct slice text, struct wall *t)
{
    static const char months[] = "JanFebMarAprMayJunJulAugSepOctNovDec";
    (void)slice_cut(&text, ' ');
    struct slice day = slice_cut(&text, ' '), month = slice_cut(&text, ' ');
    struct slice year = slice_cut(&text, ' '), time = slice_cut(&text, ' ');
    for (size_t i = 0; i < 12 && slice_eq_str(text, "GMT"); i++) {
        if (slice_eq(month, slice_of(months + 3 * i, 3))) {
            char iso[64];
            snprintf(iso, sizeof(iso), "%.*s-%zu-%.*sT%.*sZ", SLICE_ARG(year), i + 1,
                     SLICE_ARG(day), SLICE_ARG(time));
            return kaws_time_parse(slice_str(iso), t);
        }
    }
    return false;
}

// ---- refusals

#define RENEW  "the credentials have expired"
#define REGION "the bucket is in another region; check storage.s3.region and the endpoint"
#define CLOCK  "this clock differs from the store's; set it"
#define FULL   "the store is full"
#define RIGHTS "a right is missing; without s3:ListBucket, the object may be missing"
#define LARGE  "the store or its proxy takes no request of this size; raise that limit"

// The first row that matches counts. A row without a code matches by its status.
static const struct {
    const char *code;
    int status;
    enum err err;
    bool needs_keys;
    const char *why; // NULL: the store's message
} refusals[] = {
    {"NoSuchKey", 0, ERR_NOTFOUND, false, "there is no such object"},
    {"NoSuchUpload", 0, ERR_NOTFOUND, false, "the upload has ended or was aborted"},
    {"NoSuchBucket", 0, ERR_DENIED, false, "there is no such bucket; create it"},
    {"ExpiredToken", 0, ERR_DENIED, true, RENEW},
    {"TokenRefreshRequired", 0, ERR_DENIED, true, RENEW},
    {"InvalidToken", 0, ERR_DENIED, true, "the store does not accept the session token"},
    {"InvalidAccessKeyId", 0, ERR_DENIED, true, "the store does not know the access key"},
    {"SignatureDoesNotMatch", 0, ERR_DENIED, true, "the secret key is wrong"},
    {"RequestTimeTooSkewed", 0, ERR_DENIED, false, CLOCK},
    {"RequestExpired", 0, ERR_DENIED, false, CLOCK},
    {"RequestInTheFuture", 0, ERR_DENIED, false, CLOCK},
    {"AuthorizationHeaderMalformed", 0, ERR_DENIED, false, REGION},
    {"IllegalLocationConstraintException", 0, ERR_DENIED, false, REGION},
    {"InvalidObjectState", 0, ERR_DENIED, false, "the object is archived; restore it"},
    {"InvalidStorageClass", 0, ERR_DENIED, false, "check storage.s3.storage.class"},
    {"AccessDenied", 0, ERR_DENIED, false, RIGHTS},
    {"EntityTooLarge", 0, ERR_DENIED, false, LARGE},
    {"QuotaExceeded", 0, ERR_NOSPACE, false, FULL},
    {"XMinioAdminBucketQuotaExceeded", 0, ERR_NOSPACE, false, FULL},
    {"BadDigest", 0, ERR_CORRUPT, false, "the content does not match its checksum"},
    {"RequestTimeout", 0, ERR_IO, false, NULL},
    {"IncompleteBody", 0, ERR_IO, false, NULL},
    {NULL, 301, ERR_DENIED, false, REGION},
    {NULL, 307, ERR_DENIED, false, REGION},
    // A proxy or another service answers so, too. That says nothing about the object.
    {NULL, 404, ERR_DENIED, false, "this is no response of S3; check storage.s3.endpoint.url"},
    {NULL, 408, ERR_IO, false, NULL},
    {NULL, 409, ERR_IO, false, "another writer is changing the object"},
    {NULL, 412, ERR_EXISTS, false, "another writer has changed the object"},
    {NULL, 413, ERR_DENIED, false, LARGE},
    {NULL, 416, ERR_CUT, false, NULL},
    {NULL, 429, ERR_IO, false, NULL},
    {NULL, 501, ERR_DENIED, false, NULL},
    {NULL, 507, ERR_NOSPACE, false, FULL},
};

struct ks3_refusal ks3_refusal_of(int status, struct slice head, struct slice body,
                                  struct arena *mem)
{
    struct slice code = kaws_element(body, "Code", mem);
    struct ks3_refusal r = {.err = status / 100 == 3 || status / 100 == 4 ? ERR_DENIED : ERR_IO};
    for (size_t i = 0; i < sizeof(refusals) / sizeof(refusals[0]); i++) {
        if (refusals[i].code ? status / 100 == 4 && slice_eq_str(code, refusals[i].code)
                             : status == refusals[i].status) {
            r.err = refusals[i].err;
            r.needs_keys = refusals[i].needs_keys;
            r.why = refusals[i].why;
            break;
        }
    }
    r.blames_clock = r.why && strcmp(r.why, CLOCK) == 0;
    r.is_unsupported = status == 501 || (status == 400 && slice_eq_str(code, "NotImplemented"));
    // Amazon throttles with 503 SlowDown, and MinIO with SlowDownRead and SlowDownWrite.
    r.is_throttled = status == 429 || slice_has_prefix(code, SLICE_LIT("SlowDown"));
    struct slice region = ks3_header(head, "x-amz-bucket-region");
    region = region.n ? region : kaws_element(body, "Region", mem);
    if (r.why && strcmp(r.why, REGION) == 0 && region.n) {
        r.why = arena_fmt(mem, "the bucket is in the region %s; set storage.s3.region",
                          kaws_printable(region, mem));
    }
    const char *message = kaws_printable(kaws_element(body, "Message", mem), mem);
    // Amazon names the identity and the right, which may be one for a key of KMS.
    const char *why = r.why && !strstr(message, "not authorized to perform") ? r.why : message;
    r.is_from_store = code.n > 0;
    r.why = arena_fmt(mem, "%s (%d%s%s)", *why ? why : "the store reports an error", status,
                      code.n ? " " : "", kaws_printable(code, mem));
    return r;
}

// ---- lists

static bool parse_object(struct slice xml, bool is_encoded, struct arena *mem, struct ks3_object *o)
{
    struct slice key = kaws_element(xml, "Key", mem);
    int64_t size;
    if (!key.n || !slice_number(kaws_take_element(&xml, "Size"), INT64_MAX, &size)) {
        return false;
    }
    char *name = arena_fmt(mem, "%.*s", SLICE_ARG(key));
    size_t n = is_encoded ? hex_unescape(name, key, true) : key.n;
    name[n] = '\0';
    *o = (struct ks3_object){name, (uint64_t)size};
    return strlen(name) == n && n <= KBUCKET_NAME_MAX;
}

bool ks3_page_parse(struct slice xml, const char *prefix, struct arena *mem, struct ks3_page *page)
{
    *page = (struct ks3_page){0};
    struct slice all = kaws_take_until(&xml, "</", "ListBucketResult"), rest = all;
    struct slice has_more = kaws_element(all, "IsTruncated", mem);
    if (slice_eq_str(has_more, "true")) {
        page->token = (const char *)kaws_element(all, "NextContinuationToken", mem).p;
    }
    if (page->token ? !*page->token : !slice_eq_str(has_more, "false")) {
        return false;
    }
    while (kaws_take_until(&rest, "<", "Contents").p) {
        page->objects_n++;
    }
    page->objects = arena_alloc(mem, (page->objects_n + 1) * sizeof(*page->objects));
    bool is_encoded = slice_eq_str(kaws_element(all, "EncodingType", mem), "url");
    for (size_t i = 0; i < page->objects_n; i++) {
        struct ks3_object *o = &page->objects[i];
        if (!parse_object(kaws_take_element(&all, "Contents"), is_encoded, mem, o) ||
            strncmp(o->name, prefix, strlen(prefix)) != 0) {
            return false;
        }
    }
    return true;
}

bool ks3_next_upload(struct slice *rest, struct arena *mem, struct ks3_upload *u)
{
    for (struct slice xml; (xml = kaws_take_element(rest, "Upload")).p;) {
        u->name = (const char *)kaws_element(xml, "Key", mem).p;
        u->id = (const char *)kaws_element(xml, "UploadId", mem).p;
        if (u->name && *u->name && u->id && *u->id &&
            kaws_time_parse(kaws_element(xml, "Initiated", mem), &u->began)) {
            return true;
        }
    }
    return false;
}
