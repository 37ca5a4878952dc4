// SPDX-License-Identifier: Apache-2.0
#include "broker/outbound/decode/registry.h"

enum {
    TIMEOUT_MS = 5000,
    BODY_BYTES = 4 << 20,
    CACHE_BYTES = 4 << 20,
    FAILURE_MS = 3000, // how long a failure is remembered at least
    MISSES_MAX = 100,  // in that time; other binary data can look like millions of different ids
    PAUSE_FACTOR = 5   // A registry that hangs takes a sixth of the time.
};

struct response {
    struct kname path;
    struct slice text;
    bool is_good;
    struct mono until; // of a failure
};

void kregistry_init(struct kregistry *r, struct env *env, const struct kregistry_settings *set)
{
    *r = (struct kregistry){
        .env = env, .set = set, .fetch = {.timeout_ms = TIMEOUT_MS, .bytes_max = BODY_BYTES}};
    knames_init(&r->responses, env->seed);
}

void kregistry_fini(struct kregistry *r)
{
    knames_fini(&r->responses);
    arena_fini(&r->mem);
    buf_fini(&r->why);
    buf_fini(&r->fetch.body);
}

void kregistry_clear(struct kregistry *r)
{
    kregistry_fini(r);
    knames_init(&r->responses, r->env->seed);
    r->bytes = 0;
    r->silent_until = (struct mono){0};
}

static const char *meaning(int status)
{
    switch (status) {
    case 401:
        return "needs another login (basic.auth.user.info) for";
    case 403:
        return "denies access to";
    case 404:
        return "has no";
    default:
        return "cannot serve";
    }
}

// Returns the status, or 0 without a response. r->why explains all but 200.
static int ask(struct kregistry *r, struct slice path)
{
    struct env_fetch *f = &r->fetch;
    const char *base = r->set->urls[r->url];
    struct arena mem = {0};
    f->url = arena_fmt(&mem, "%s/%.*s", base, SLICE_ARG(path));
    f->authorization = r->set->authorization;
    f->stores = r->set->stores;
    f->status = 0;
    buf_clear(&f->body);
    buf_clear(&r->why);
    buf_fmt(&r->why, "the schema registry at %s ", base);
    size_t subject_n = r->why.n;
    buf_fmt(&r->why, "cannot be used: ");
    enum err e = r->env->ops->fetch(r->env, f, &r->why);
    if (e == ERR_OK) {
        r->why.n = subject_n;
        buf_fmt(&r->why, "%s %.*s (HTTP %d)", meaning(f->status), SLICE_ARG(path), f->status);
    }
    arena_fini(&mem);
    return e ? 0 : f->status;
}

static int ask_any(struct kregistry *r, struct slice path)
{
    int status = ask(r, path);
    for (size_t i = 1; i < r->set->urls_n && (!status || status >= 500); i++) {
        r->url = (r->url + 1) % r->set->urls_n;
        status = ask(r, path);
    }
    return status;
}

static void count_miss(struct kregistry *r, struct mono now)
{
    if (now.ns >= r->misses_until.ns) {
        r->misses = 0;
        r->misses_until = mono_add_ms(now, FAILURE_MS);
    }
    if (++r->misses == MISSES_MAX) {
        r->silent_until = r->misses_until;
        buf_clear(&r->why);
        buf_fmt(&r->why,
                "the schema registry is not asked, because it has just refused %d requests",
                MISSES_MAX);
    }
}

static struct response *load(struct kregistry *r, struct slice path, struct mono began)
{
    if (r->bytes > CACHE_BYTES) {
        kregistry_clear(r);
    }
    int status = ask_any(r, path);
    struct mono now = r->env->ops->clock(r->env);
    struct response *x = arena_alloc(&r->mem, sizeof(*x));
    *x = (struct response){
        .path.name = arena_copy(&r->mem, path),
        .text = arena_copy(&r->mem, buf_slice(status == 200 ? &r->fetch.body : &r->why)),
        .is_good = status == 200,
        .until = mono_add_ms(now, FAILURE_MS + PAUSE_FACTOR * mono_diff_ms(now, began))};
    r->bytes += sizeof(*x) + path.n + x->text.n;
    if (r->fetch.is_cancelled && !x->is_good) {
        return x;
    }
    knames_put(&r->responses, &x->path);
    if (!r->fetch.status) { // A response that is too large says nothing about the others.
        r->silent_until = x->until;
    } else if (!x->is_good) {
        count_miss(r, now);
    }
    return x;
}

bool kregistry_get(struct kregistry *r, struct slice path, struct slice *text)
{
    struct mono now = r->env->ops->clock(r->env);
    struct response *x = (struct response *)knames_get(&r->responses, path);
    if (x && !x->is_good && now.ns >= x->until.ns) {
        knames_del(&r->responses, &x->path);
        x = NULL;
    }
    if (!x && now.ns >= r->silent_until.ns) {
        x = load(r, path, now);
    }
    *text = x ? x->text : buf_slice(&r->why);
    return x && x->is_good;
}
