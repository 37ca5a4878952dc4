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

enum err kprefix_claim_get(struct kbucket_call *call, const char *prefix, const char *object,
                           struct kprefix_claim *c)
{
    struct arena mem = {0};
    struct buf text = {0};
    const char *name = arena_fmt(&mem, "%s%s", prefix, object);
    enum err e = kbucket_get(call, name, BYTES_MAX, &text);
    if (!e && !kprefix_claim_decode(buf_slice(&text), c)) {
        snprintf(call->why, sizeof(call->why), "%s is damaged, or a later release has written it",
                 name);
        e = ERR_CORRUPT;
    }
    buf_fini(&text);
    arena_fini(&mem);
    return e;
}

enum err kprefix_claim_put(struct kbucket_call *call, const char *prefix, const char *object,
                           const struct kprefix_claim *c, const char *etag)
{
    struct arena mem = {0};
    struct buf text = {0};
    const char *name = arena_fmt(&mem, "%s%s", prefix, object);
    kprefix_claim_encode(&text, c);
    enum err e = etag ? kbucket_put_if(call, name, buf_slice(&text), etag)
                      : kbucket_put(call, name, buf_slice(&text));
    buf_fini(&text);
    arena_fini(&mem);
    return e;
}
