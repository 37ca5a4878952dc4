// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/remote/claim.h"

#include <stdio.h>

#include "base/crc32c.h"
#include "base/slice_text.h"
#include "broker/wire/kid.h"

enum { VERSION = 1, BYTES_MAX = 4096 };

bool kprefix_claim_same_owner(const struct kprefix_claim *a, const struct kprefix_claim *b)
{
    return memcmp(a->id, b->id, KTIER_ID) == 0 && strcmp(a->cluster_id, b->cluster_id) == 0;
}

void kprefix_claim_encode(struct buf *to, const struct kprefix_claim *c)
{
    char id[KID_TEXT + 1], source[KID_TEXT + 1];
    kid_fmt(c->id, id);
    kid_fmt(c->source, source);
    size_t start = to->n;
    buf_fmt(to,
            "version=%d\ncluster.id=%s\ngeneration=%s\nwritten.ms=%lld\nlease.ms=%lld\n"
            "wait.ms=%lld\nsource=%s\nrestoring=%d\n",
            VERSION, c->cluster_id, id, (long long)c->written_ms, (long long)c->lease_ms,
            (long long)c->wait_ms, source, c->is_restoring);
    buf_fmt(to, "crc32c=%u\n", crc32c(0, slice_skip(buf_slice(to), start)));
}

// Takes the next line. Null: it has another key.
static struct slice get_value(struct slice *rest, const char *key)
{
    struct slice line = slice_cut(rest, '\n');
    return slice_eq_str(slice_cut(&line, '='), key) ? line : SLICE_NULL;
}

static int64_t get_number(struct slice *rest, const char *key, int64_t max)
{
    return slice_number_or(get_value(rest, key), max, -1);
}

bool kprefix_claim_decode(struct slice text, struct kprefix_claim *c)
{
    struct slice rest = text;
    *c = (struct kprefix_claim){0};
    bool good = get_number(&rest, "version", VERSION) == VERSION;
    struct slice cluster_id = get_value(&rest, "cluster.id");
    good &= cluster_id.p && cluster_id.n < sizeof(c->cluster_id);
    snprintf(c->cluster_id, sizeof(c->cluster_id), "%.*s", SLICE_ARG(cluster_id));
    good &= kid_parse(get_value(&rest, "generation"), c->id);
    c->written_ms = get_number(&rest, "written.ms", INT64_MAX / 2);
    c->lease_ms = get_number(&rest, "lease.ms", KPREFIX_CLAIM_LEASE_MS_MAX);
    c->wait_ms = get_number(&rest, "wait.ms", 2LL * KPREFIX_CLAIM_LEASE_MS_MAX);
    good &= kid_parse(get_value(&rest, "source"), c->source);
    int64_t restoring = get_number(&rest, "restoring", 1);
    c->is_restoring = restoring == 1;
    uint32_t sum = crc32c(0, slice_head(text, text.n - rest.n));
    return good && c->written_ms >= 0 && c->lease_ms > 0 && c->wait_ms >= 0 && restoring >= 0 &&
           get_number(&rest, "crc32c", UINT32_MAX) == sum && !rest.n;
}

void kprefix_mark_encode(struct buf *to, const struct kprefix_mark *m)
{
    size_t start = to->n;
    buf_fmt(to, "store=%lld\ntoken=%lld\ncontrollers=%lld\nera=%lld\nbroker=%lld\n",
            (long long)m->store, (long long)m->token, (long long)m->controllers, (long long)m->era,
            (long long)m->broker);
    buf_fmt(to, "crc32c=%u\n", crc32c(0, slice_skip(buf_slice(to), start)));
}

// A later release may add lines behind the checksum.
bool kprefix_mark_decode(struct slice text, struct kprefix_mark *m)
{
    struct slice rest = text;
    m->store = get_number(&rest, "store", INT64_MAX);
    m->token = get_number(&rest, "token", INT64_MAX);
    m->controllers = get_number(&rest, "controllers", INT64_MAX);
    m->era = get_number(&rest, "era", INT64_MAX);
    m->broker = get_number(&rest, "broker", INT64_MAX);
    uint32_t sum = crc32c(0, slice_head(text, text.n - rest.n));
    return m->store > 0 && m->token >= 0 && m->controllers >= 0 && m->era >= 0 && m->broker >= 0 &&
           get_number(&rest, "crc32c", UINT32_MAX) == sum;
}

// ---- in the bucket

static enum err refuse(struct kbucket_call *call, const char *name)
{
    snprintf(call->why, sizeof(call->why), "%s is damaged, or a later release has written it",
             name);
    return ERR_CORRUPT;
}

static enum err put(struct kbucket_call *call, const char *name, struct buf *text, const char *etag)
{
    enum err e = etag ? kbucket_put_if(call, name, buf_slice(text), etag)
                      : kbucket_put(call, name, buf_slice(text));
    buf_fini(text);
    return e;
}

enum err kprefix_claim_get(struct kbucket_call *call, const char *prefix, const char *object,
                           struct kprefix_claim *c)
{
    struct arena mem = {0};
    struct buf text = {0};
    const char *name = arena_fmt(&mem, "%s%s", prefix, object);
    enum err e = kbucket_get(call, name, BYTES_MAX, &text);
    e = e || kprefix_claim_decode(buf_slice(&text), c) ? e : refuse(call, name);
    buf_fini(&text);
    arena_fini(&mem);
    return e;
}

enum err kprefix_claim_put(struct kbucket_call *call, const char *prefix, const char *object,
                           const struct kprefix_claim *c, const char *etag)
{
    struct arena mem = {0};
    struct buf text = {0};
    kprefix_claim_encode(&text, c);
    enum err e = put(call, arena_fmt(&mem, "%s%s", prefix, object), &text, etag);
    arena_fini(&mem);
    return e;
}

enum err kprefix_claim_find(struct kbucket_call *call, const char *prefix, struct kprefix_claim *c,
                            bool *is_lost)
{
    enum err e = kprefix_claim_get(call, prefix, KPREFIX_CLAIM_OWNER, c);
    *is_lost = e == ERR_NOTFOUND;
    if (!*is_lost) {
        return e;
    }
    e = kprefix_claim_get(call, prefix, KPREFIX_CLAIM_ALIVE, c);
    call->etag[0] = 0;
    if (e) {
        *c = (struct kprefix_claim){0};
    }
    return e == ERR_CORRUPT ? ERR_NOTFOUND : e;
}

static const char *mark_name(const char *prefix, const uint8_t generation[KTIER_ID],
                             struct arena *mem)
{
    char id[KID_TEXT + 1];
    kid_fmt(generation, id);
    return arena_fmt(mem, "%s.reeve/marks/%s", prefix, id);
}

enum err kprefix_mark_get(struct kbucket_call *call, const char *prefix,
                          const uint8_t generation[KTIER_ID], struct kprefix_mark *m)
{
    struct arena mem = {0};
    struct buf text = {0};
    const char *name = mark_name(prefix, generation, &mem);
    enum err e = kbucket_get(call, name, BYTES_MAX, &text);
    e = e || kprefix_mark_decode(buf_slice(&text), m) ? e : refuse(call, name);
    buf_fini(&text);
    arena_fini(&mem);
    return e;
}

enum err kprefix_mark_put(struct kbucket_call *call, const char *prefix,
                          const uint8_t generation[KTIER_ID], const struct kprefix_mark *m,
                          const char *etag)
{
    struct arena mem = {0};
    struct buf text = {0};
    kprefix_mark_encode(&text, m);
    enum err e = put(call, mark_name(prefix, generation, &mem), &text, etag);
    arena_fini(&mem);
    return e;
}
