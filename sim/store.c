// SPDX-License-Identifier: Apache-2.0
#include "sim/store.h"

#include <inttypes.h>

#include "sim/host.h"
#include "sim/world.h"

enum { CANCEL_MS = 500, SLOW_MS = 1500, LATE_MS = 10000 };

static const char *const trouble_texts[] = {
#define TROUBLE(id, text) text,
    STORE_TROUBLES
#undef TROUBLE
};

struct store *store_new(struct world *w)
{
    struct store *s = mem_zalloc(sizeof(*s));
    s->w = w;
    s->delay_ns = SIM_MS << world_below(w, 6);
    s->s3.page_max = (size_t)2 << world_below(w, 8);
    s->s3.ignores_conditions = world_chance(w, 1, 4);
    return s;
}

static void free_late(struct late_request *r)
{
    mem_free(r->method);
    mem_free(r->url);
    buf_fini(&r->headers);
    buf_fini(&r->body);
}

void store_free(struct store **sp)
{
    struct store *s = *sp;
    *sp = NULL;
    if (s) {
        for (size_t i = 0; i < s->late_n; i++) {
            free_late(&s->late[i]);
        }
        mem_free(s->late);
        s3_fini(&s->s3);
        mem_free(s);
    }
}

// ---- troubles

void store_trouble(struct store *s, enum trouble t, int64_t for_ns)
{
    report_line(&s->w->report, "the store %s for %" PRId64 " ms", trouble_texts[t],
                for_ns / SIM_MS);
    s->trouble = t;
    s->until_ns = s->w->now_ns + for_ns;
    s->hosts = UINT32_MAX;
    s->one_in = 1;
}

void store_strike(struct store *s, int64_t for_ns)
{
    struct world *w = s->w;
    store_trouble(s, (enum trouble)(1 + world_below(w, TROUBLES - 1)), for_ns);
    s->hosts = world_chance(w, 2, 3) ? UINT32_MAX : (uint32_t)rng_next(&w->rng);
    s->one_in = s->trouble == TROUBLE_CRASHING ? 4 : 1 + world_below(w, 4);
}

static bool has_trouble(const struct store *s, const struct host *h)
{
    return s->w->now_ns < s->until_ns && s->hosts & 1U << h->index;
}

static void free_response(struct s3_response *a)
{
    buf_fini(&a->head);
    buf_fini(&a->body);
}

static void execute_later(struct store *s, const struct s3_request *q)
{
    struct late_request r = {.at_ns = s->w->now_ns + faults_up_to(s->w, LATE_MS),
                             .method = mem_strdup(q->method),
                             .url = mem_strdup(q->url)};
    buf_put_slice(&r.headers, q->headers);
    buf_put_slice(&r.body, q->body);
    mem_grow((void **)&s->late, &s->late_cap, s->late_n + 1, sizeof(*s->late));
    s->late[s->late_n++] = r;
}

void store_catch_up(struct store *s)
{
    size_t kept = 0;
    for (size_t i = 0; i < s->late_n; i++) {
        struct late_request *r = &s->late[i];
        if (r->at_ns > s->w->now_ns) {
            s->late[kept++] = *r;
            continue;
        }
        struct s3_request q = {r->method, r->url, buf_slice(&r->headers), buf_slice(&r->body),
                               true};
        struct s3_response a = {0};
        s3_serve(&s->s3, &q, &a);
        report_line(&s->w->report, "store: %d for the late %s %s", a.status, r->method,
                    r->url + strlen(S3_ENDPOINT));
        free_response(&a);
        free_late(r);
    }
    s->late_n = kept;
}

// ---- one request

struct exchange {
    struct store *store;
    struct host *host;
    struct env_fetch *f;
    enum trouble trouble;
    int64_t deadline_ns;
    struct buf body;
    struct s3_response response;
};

// These return NULL, or why the request has failed.

static const char *wait_for(struct exchange *x, int64_t for_ns)
{
    const struct world *w = x->store->w;
    int64_t stall_ns = x->f->stall_ms ? x->f->stall_ms * SIM_MS : INT64_MAX;
    int64_t began_ns = w->now_ns;
    for (int64_t left = for_ns; left > 0 && host_is_aside(); left = began_ns + for_ns - w->now_ns) {
        if (!host_sleep(x->host, left < CANCEL_MS * SIM_MS ? left : CANCEL_MS * SIM_MS) ||
            x->f->is_cancelled || (x->f->cancel && *x->f->cancel)) {
            return "the request is cancelled";
        }
        if (w->now_ns > x->deadline_ns || w->now_ns - began_ns > stall_ns) {
            return "the request has timed out";
        }
    }
    return NULL;
}

static const char *travel(struct exchange *x)
{
    struct store *s = x->store;
    return wait_for(x, x->trouble == TROUBLE_SLOW ? faults_up_to(s->w, SLOW_MS)
                                                  : 1 + world_delay(s->w, s->delay_ns));
}

static void flip_bit(struct world *w, struct buf *b)
{
    if (b->n) {
        uint64_t bit = world_below(w, 8 * b->n);
        b->p[bit / 8] ^= (uint8_t)(1U << bit % 8);
    }
}

static const char *send_request(struct exchange *x)
{
    struct store *s = x->store;
    const struct env_upload *u = &x->f->upload;
    if (x->trouble == TROUBLE_DOWN) {
        return "the connection is refused";
    }
    const char *failure =
        x->trouble == TROUBLE_HANGING ? wait_for(x, s->until_ns - s->w->now_ns) : NULL;
    for (uint64_t at = 0; !failure && u->read && at < u->size;) {
        size_t n = world_chance(s->w, 1, 2) ? u->size - at : 1 + world_below(s->w, u->size - at);
        int64_t before_ns = s->w->now_ns;
        enum err e = u->read(u->ctx, at, buf_reserve(&x->body, n), n);
        x->deadline_ns += x->f->timeout_ms ? s->w->now_ns - before_ns : 0; // it may have paused
        failure = e ? "the body cannot be read" : at + n < u->size ? wait_for(x, SIM_MS) : NULL;
        at += n;
    }
    if (x->trouble == TROUBLE_FLIPPING) {
        flip_bit(s->w, &x->body);
    }
    return failure;
}

// A request that is on its way takes effect although its sender has given up.
static const char *execute(struct exchange *x)
{
    struct store *s = x->store;
    struct s3_request q = {x->f->method, x->f->url, x->f->headers, buf_slice(&x->body), false};
    const char *failure = x->trouble == TROUBLE_LATE ? "the connection has ended" : travel(x);
    bool writes = strcmp(q.method, "GET") != 0;
    store_catch_up(s);
    if (x->trouble == TROUBLE_BUSY) {
        s3_refuse(&x->response, 503, "SlowDown");
    } else if (x->trouble == TROUBLE_DENYING) {
        s3_refuse(&x->response, 403, "AccessDenied");
    } else if (x->trouble == TROUBLE_FULL && strcmp(q.method, "PUT") == 0) {
        s3_refuse(&x->response, 507, "XMinioStorageFull");
    } else if (x->trouble == TROUBLE_LATE && writes) {
        execute_later(s, &q);
    } else if (!failure || world_chance(s->w, 1, 2)) {
        s3_serve(&s->s3, &q, &x->response);
    }
    if (x->trouble == TROUBLE_CRASHING && writes) {
        host_crash_aside(x->host);
    }
    return failure ? failure : x->trouble == TROUBLE_MUTE ? "the connection has ended" : travel(x);
}

static const char *take_response(struct exchange *x)
{
    struct env_fetch *f = x->f;
    struct s3_response *a = &x->response;
    const char *failure = NULL;
    if (x->trouble == TROUBLE_FLIPPING && a->status / 100 == 2 && !strchr(f->url, '?')) {
        flip_bit(x->store->w, &a->body);
        x->store->has_served_damage |= a->body.n > 0;
    } else if (x->trouble == TROUBLE_CUTTING && a->body.n) {
        a->body.n = world_below(x->store->w, a->body.n);
        failure = "the response is incomplete";
    }
    bool is_success = a->status / 100 == 2;
    f->status = a->status;
    f->is_too_long = is_success && a->body.n > f->bytes_max;
    a->body.n = f->is_too_long ? f->bytes_max : a->body.n;
    buf_put_slice(&f->head, buf_slice(&a->head));
    if (is_success && f->into) {
        memcpy(f->into, buf_slice(&a->body).p, a->body.n);
        f->into_n = a->body.n;
    } else {
        buf_put_slice(&f->body, buf_slice(&a->body));
    }
    return f->is_too_long ? "the response is too long" : failure;
}

enum err store_fetch(struct store *s, struct host *h, struct env_fetch *f, struct buf *why)
{
    struct world *w = s->w;
    if (f->is_dry_run) {
        return ERR_OK;
    }
    must(f->method);
    must(slice_has_prefix(slice_str(f->url), SLICE_LIT(S3_ENDPOINT "/")));
    struct exchange x = {
        .store = s,
        .host = h,
        .f = f,
        .trouble = has_trouble(s, h) && world_chance(w, 1, s->one_in) ? s->trouble : TROUBLE_NONE,
        .deadline_ns = f->timeout_ms ? w->now_ns + f->timeout_ms * SIM_MS : INT64_MAX};
    f->status = 0;
    f->into_n = f->head.n = f->body.n = 0;
    f->is_too_long = false;
    const char *failure = h->dropping ? "the process has ended" : send_request(&x);
    failure = failure ? failure : execute(&x);
    failure = failure ? failure : take_response(&x);
    if (x.response.status || !h->dropping) {
        report_line(&w->report, "store: %d for host %u's %s %s (%s)", x.response.status, h->index,
                    f->method, f->url + strlen(S3_ENDPOINT),
                    failure ? failure : trouble_texts[x.trouble]);
    }
    buf_fmt(why, "%s", failure ? failure : "");
    buf_fini(&x.body);
    free_response(&x.response);
    return failure ? ERR_IO : ERR_OK;
}
