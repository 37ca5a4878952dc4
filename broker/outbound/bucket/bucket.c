// SPDX-License-Identifier: Apache-2.0
//
// The part of each call that is the same for all kinds of stores: its checks, its counters, and the
// beginning of its error message.
#include <stdarg.h>
#include <stdio.h>

#include "broker/outbound/bucket/backend.h"

struct kbucket *kbucket_new(struct env *env, const struct ksettings *set)
{
    must(set->remote);
    struct kbucket *b = set->remote->kind == KREMOTE_FOLDER ? kbucket_folder_new(env, set->remote)
                                                            : kbucket_s3_new(env, set->remote);
    kpace_init(&b->pace);
    return b;
}

void kbucket_free(struct kbucket **b)
{
    if (!*b) {
        return;
    }
    if ((*b)->ops->fini) {
        (*b)->ops->fini(*b);
    }
    kpace_fini(&(*b)->pace);
    arena_fini(&(*b)->mem);
    mem_free(*b);
    *b = NULL;
}

const char *kbucket_name(const struct kbucket *b)
{
    return b->name;
}

void kbucket_call_init(struct kbucket_call *c, struct kbucket *b)
{
    *c = (struct kbucket_call){.bucket = b, .wall = b->env->wall, .since = b->env->now};
}

void kbucket_set_rate(struct kbucket *b, int64_t rate)
{
    must(rate > 0);
    b->pace.rate = rate;
}

// ---- for the kinds of stores

enum err kbucket_fail(struct kbucket_call *c, enum err e, const char *fmt, ...)
{
    char why[KBUCKET_WHY_MAX];
    va_list args;
    va_start(args, fmt);
    vsnprintf(why, sizeof(why), fmt, args);
    va_end(args);
    memcpy(c->why, why, strlen(why) + 1);
    return e;
}

struct mono kbucket_now(const struct kbucket_call *c)
{
    return c->bucket->env->ops->clock(c->bucket->env);
}

struct wall kbucket_own_wall(const struct kbucket_call *c)
{
    return (struct wall){c->wall.ms + mono_diff_ms(kbucket_now(c), c->since)};
}

struct wall kbucket_wall(const struct kbucket_call *c)
{
    return (struct wall){kbucket_own_wall(c).ms + c->bucket->skew_ms};
}

enum err kbucket_take(struct kbucket_call *c, const struct kbucket_body *body, uint64_t at,
                      uint8_t *p, size_t n)
{
    if (c->is_paced) {
        struct mono began = kbucket_now(c);
        if (!kpace_wait(&c->bucket->pace, c->bucket->env, n, &c->is_cancelled)) {
            return ERR_CLOSED;
        }
        c->paced_ns += kbucket_now(c).ns - began.ns;
    }
    return body->read(body->ctx, at, p, n);
}

enum err kbucket_read_slice(void *content, uint64_t at, uint8_t *p, size_t n)
{
    memcpy(p, ((const struct slice *)content)->p + at, n);
    return ERR_OK;
}

void kbucket_md5(struct slice content, uint8_t md5[KBUCKET_MD5])
{
    struct md5 m;
    md5_init(&m);
    md5_add(&m, content);
    md5_end(&m, md5);
}

// ---- the calls

static enum err begin(struct kbucket_call *c, const char *name)
{
    if (strlen(name) > KBUCKET_NAME_MAX) {
        return kbucket_fail(c, ERR_DENIED, "the name is too long; use a shorter key.prefix");
    }
    return c->is_cancelled ? kbucket_fail(c, ERR_IO, "the call was cancelled") : ERR_OK;
}

static enum err end(struct kbucket_call *c, enum err e, const char *verb, const char *name)
{
    return e ? kbucket_fail(c, e, "cannot %s %.80s/%.330s: %s", verb, c->bucket->name, name, c->why)
             : ERR_OK;
}

static enum err put(struct kbucket_call *c, const char *name, const struct kbucket_body *body,
                    const char *etag)
{
    enum err e = begin(c, name);
    e = e ? e : c->bucket->ops->put(c, name, body, etag);
    c->bytes_written += e ? 0 : (int64_t)body->size;
    return end(c, e, "write", name);
}

static enum err put_slice(struct kbucket_call *c, const char *name, struct slice content,
                          const char *etag)
{
    struct kbucket_body body = {.size = content.n, .read = kbucket_read_slice, .ctx = &content};
    kbucket_md5(content, body.md5);
    return put(c, name, &body, etag);
}

enum err kbucket_put(struct kbucket_call *c, const char *name, struct slice content)
{
    return put_slice(c, name, content, NULL);
}

enum err kbucket_put_body(struct kbucket_call *c, const char *name, const struct kbucket_body *body)
{
    c->is_paced = true;
    enum err e = put(c, name, body, NULL);
    c->is_paced = false;
    return e;
}

enum err kbucket_put_if(struct kbucket_call *c, const char *name, struct slice content,
                        const char *etag)
{
    char copy[KBUCKET_ETAG_MAX]; // it may be c->etag
    snprintf(copy, sizeof(copy), "%s", etag);
    return put_slice(c, name, content, copy);
}

enum err kbucket_get(struct kbucket_call *c, const char *name, size_t max, struct buf *to)
{
    size_t before = to->n;
    enum err e = begin(c, name);
    e = e ? e : c->bucket->ops->get(c, name, max, to);
    if (e == ERR_LIMIT) {
        e = kbucket_fail(c, ERR_CORRUPT, "the object has more than %zu bytes", max);
    }
    c->bytes_read += (int64_t)(to->n - before);
    return end(c, e, "read", name);
}

enum err kbucket_get_range(struct kbucket_call *c, const char *name, uint64_t at, uint8_t *p,
                           size_t n)
{
    must(n > 0);
    enum err e = begin(c, name);
    e = e ? e : c->bucket->ops->get_range(c, name, at, p, n);
    if (e == ERR_CUT) {
        e = kbucket_fail(c, ERR_CORRUPT, "the object has fewer than %llu bytes",
                         (unsigned long long)at + n);
    }
    c->bytes_read += e ? 0 : (int64_t)n;
    return end(c, e, "read", name);
}

enum err kbucket_delete(struct kbucket_call *c, const char *name)
{
    enum err e = begin(c, name);
    e = e ? e : c->bucket->ops->del(c, name);
    return end(c, e == ERR_NOTFOUND ? ERR_OK : e, "delete", name);
}

enum err kbucket_list(struct kbucket_call *c, const char *prefix, kbucket_each *each, void *ctx)
{
    enum err e = begin(c, prefix);
    e = e ? e : c->bucket->ops->list(c, prefix, each, ctx);
    return end(c, e, "list", prefix);
}

enum err kbucket_abort_uploads(struct kbucket_call *c, const char *prefix, int64_t age_ms,
                               kbucket_is_own *is_own)
{
    const struct kbucket_ops *ops = c->bucket->ops;
    enum err e = begin(c, prefix);
    e = e || !ops->abort_uploads ? e : ops->abort_uploads(c, prefix, age_ms, is_own);
    return end(c, e, "remove unfinished uploads in", prefix);
}
