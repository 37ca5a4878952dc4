// SPDX-License-Identifier: Apache-2.0
#include "broker/net/receive.h"

#include "base/mem.h"
#include "broker/base/loop.h"
#include "broker/net/net.h"

enum {
    HEADER_MIN = 8,                // key, version, correlation id
    EARLY_BYTES = 128 * 1024,      // enough for the usual batches
    EARLY_LOGIN_BYTES = 16 * 1024, // enough for the usual tokens
    STEP_MIN = 32 * 1024,          // by which a frame grows
    CHECK_MS = 250,
    OFFER_MIN = 8 * 1024,    // fewer bytes are copied
    OFFER_MAX = 1024 * 1024, // so that a slow connection does not look idle
    SPARE_MIN = 4 * 1024,
    SPARE_MAX = 256 * 1024,
};

void kreceiver_init(struct kreceiver *in)
{
    *in = (struct kreceiver){
        .pool = {.early = EARLY_BYTES, .max = KLIMIT_RECEIVING_BYTES},
        .login_pool = {.early = EARLY_LOGIN_BYTES, .max = KLIMIT_RECEIVING_LOGIN_BYTES}};
    TAILQ_INIT(&in->pool.waiting);
    TAILQ_INIT(&in->login_pool.waiting);
}

void kreceiver_fini(struct kreceiver *in)
{
    must(in->pool.taken == 0);
    must(in->login_pool.taken == 0);
    while (in->spare_n) {
        buf_fini(&in->spare[--in->spare_n]);
    }
}

// ---- memory

static void take_memory(struct kreceiver *in, struct buf *to, size_t n)
{
    if (n < SPARE_MIN) {
        buf_grow(to, n);
        return;
    }
    for (size_t i = in->spare_n; i-- > 0;) {
        if (in->spare[i].cap >= n) {
            *to = in->spare[i];
            in->spare[i] = in->spare[--in->spare_n];
            return;
        }
    }
    *to = (struct buf){.p = mem_alloc(n), .cap = n};
}

void kreceiver_recycle(struct kreceiver *in, struct buf *frame)
{
    if (frame->cap >= SPARE_MIN && frame->cap <= SPARE_MAX && in->spare_n < KRECEIVER_SPARE) {
        buf_clear(frame);
        in->spare[in->spare_n++] = *frame;
        *frame = (struct buf){0};
    }
    buf_fini(frame);
}

// ---- the pools

static void resize(struct knet *net, struct kconn *c, size_t cap)
{
    struct kincoming *in = &c->in;
    in->since = in->taken ? in->since : net->env->now;
    in->pool->taken += cap - in->frame.cap;
    in->taken += cap - in->frame.cap;
    in->frame.p = mem_realloc(in->frame.p, cap);
    in->frame.cap = cap;
}

// Gives a frame more memory. False: there is none at present.
static bool grow(struct knet *net, struct kconn *c)
{
    const struct kpool *pool = c->in.pool;
    size_t cap = c->in.frame.cap, missing = c->in.frame_len - cap;
    size_t step = cap / 4 > STEP_MIN ? cap / 4 : STEP_MIN;
    if (missing < step || pool->taken + missing <= pool->max / 2) {
        step = missing;
    }
    if (net->loop->budget.requests_full ||
        (pool->finisher != c && pool->taken + step > pool->max)) {
        return false;
    }
    resize(net, c, cap + step);
    return true;
}

static void on_timer(void *owner);

static void set_timer(struct knet *net)
{
    if (!net->receiver.timer.place) {
        ktimer_init(&net->receiver.timer, on_timer, net);
        kloop_after(net->loop, &net->receiver.timer, CHECK_MS);
    }
}

static void set_waits(struct knet *net, struct kconn *c, bool waits)
{
    if (waits == c->in.waits) {
        return;
    }
    c->in.waits = waits;
    if (waits) {
        TAILQ_INSERT_TAIL(&c->in.pool->waiting, c, in.waits_link);
        set_timer(net);
    } else {
        TAILQ_REMOVE(&c->in.pool->waiting, c, in.waits_link);
        c->in.since = net->env->now;
    }
    kconn_update_pause(net, c);
}

static void offer(struct knet *net, struct kconn *c);

static void resume(struct knet *net, struct kconn *c)
{
    if (grow(net, c)) {
        set_waits(net, c, false);
        offer(net, c);
    }
}

static size_t missing_of(const struct kconn *c)
{
    return c->in.frame_len - c->in.frame.n;
}

// If unfinished requests have taken all memory, the one that is nearest to its end is finished.
static void choose_finisher(struct knet *net, struct kpool *pool)
{
    if (pool->finisher || TAILQ_EMPTY(&pool->waiting)) {
        return;
    }
    struct kconn *c, *best = TAILQ_FIRST(&pool->waiting);
    TAILQ_FOREACH (c, &pool->waiting, in.waits_link) {
        best = missing_of(c) < missing_of(best) ? c : best;
    }
    pool->finisher = best;
    resume(net, best);
}

static void serve_waiting(struct knet *net, struct kpool *pool)
{
    for (struct kconn *c = TAILQ_FIRST(&pool->waiting), *next; c; c = next) {
        next = TAILQ_NEXT(c, in.waits_link);
        resume(net, c);
    }
    choose_finisher(net, pool);
}

void kreceiver_serve_waiting(struct knet *net)
{
    serve_waiting(net, &net->receiver.pool);
    serve_waiting(net, &net->receiver.login_pool);
}

static void release(struct knet *net, struct kconn *c)
{
    struct kpool *pool = c->in.pool;
    if (c->in.taken || (pool && pool->finisher == c)) {
        pool->taken -= c->in.taken;
        pool->finisher = pool->finisher == c ? NULL : pool->finisher;
        c->in.taken = 0;
        serve_waiting(net, pool);
    }
}

void kreceiver_drop(struct knet *net, struct kconn *c)
{
    set_waits(net, c, false);
    buf_fini(&c->in.frame);
    release(net, c);
}

// ---- frames

// Recognises other protocols by their first four bytes. NULL: unknown.
static const char *foreign(const uint8_t *p)
{
    static const char *const http[] = {"GET ", "POST", "HEAD", "PUT ", "OPTI", "CONN", "DELE"};
    for (size_t i = 0; i < sizeof(http) / sizeof(*http); i++) {
        if (memcmp(p, http[i], 4) == 0) {
            return "it speaks HTTP, not Kafka's protocol";
        }
    }
    if (p[0] == 0x16 && p[1] == 0x03) {
        return "it speaks TLS, and this listener is PLAINTEXT (client: security.protocol)";
    }
    return NULL;
}

static bool begin_frame(struct knet *net, struct kconn *c)
{
    int64_t len = (int32_t)be32_get(c->in.head);
    bool is_in = klogin_is_complete(net, c);
    const char *what = foreign(c->in.head);
    if (!is_in && len > KLIMIT_LOGIN_REQUEST_BYTES) {
        kconn_refuse(net, c, "%s",
                     what ? what
                          : "it sends a large request before it has authenticated (" KLIMIT_NAME(
                                LOGIN_REQUEST_BYTES) ")");
    } else if (len > net->set->request_max && what) {
        kconn_refuse(net, c, "%s", what);
    } else if (len < 0 || len > net->set->request_max) {
        kconn_refuse(net, c, "a request of %lld bytes; socket.request.max.bytes is %lld",
                     (long long)len, (long long)net->set->request_max);
    } else if (len < HEADER_MIN && !c->login.raw) {
        kconn_refuse(net, c, "it sends something else than Kafka's requests");
    } else {
        struct kreceiver *in = &net->receiver;
        c->in.frame_len = (size_t)len;
        c->in.pool = is_in ? &in->pool : &in->login_pool;
        take_memory(in, &c->in.frame,
                    c->in.frame_len < c->in.pool->early ? c->in.frame_len : c->in.pool->early);
    }
    return !c->closing;
}

static void end_frame(struct knet *net, struct kconn *c)
{
    struct buf why = {0};
    c->in.head_n = 0;
    if (klogin_is_raw(net, c, buf_slice(&c->in.frame))) {
        klogin_on_raw(net, c, buf_slice(&c->in.frame));
        kreceiver_recycle(&net->receiver, &c->in.frame);
        release(net, c);
        return;
    }
    struct krequest *r = krequest_new(net, &c->in.frame, &why);
    if (r) {
        kconn_on_request(net, c, r);
        release(net, c);
    } else {
        kconn_refuse(net, c, "%.*s", SLICE_ARG(buf_slice(&why)));
    }
    buf_fini(&why);
}

// The rest of a large frame can be read into its own memory.
static void offer(struct knet *net, struct kconn *c)
{
    const struct kincoming *in = &c->in;
    size_t room = in->frame.cap - in->frame.n, missing = in->frame_len - in->frame.n;
    room = room < missing ? room : missing;
    if (missing >= OFFER_MIN && room) {
        net->env->ops->offer(net->env, c->id, in->frame.p + in->frame.n,
                             room < OFFER_MAX ? room : OFFER_MAX);
    }
}

// A frame has come in up to here.
static void go_on(struct knet *net, struct kconn *c)
{
    if (c->in.frame.n < c->in.frame.cap || grow(net, c)) {
        offer(net, c);
    } else {
        set_waits(net, c, true);
        choose_finisher(net, c->in.pool);
    }
}

// Returns how many bytes it has taken.
static size_t take(struct knet *net, struct kconn *c, struct slice data)
{
    struct buf *f = &c->in.frame;
    size_t missing = c->in.frame_len - f->n;
    size_t n = data.n < missing ? data.n : missing;
    if (data.p == f->p + f->n) { // read into an offer
        f->n += n;
        return n;
    }
    if (f->n + n > f->cap) { // env has read more than was offered
        resize(net, c, f->n + n);
    }
    buf_put(f, data.p, n);
    return n;
}

void kreceiver_on_data(struct knet *net, const struct env_event *ev)
{
    struct kconn *c = kconn_at(net, ev->conn);
    struct slice data = ev->data;
    c->heard = ev->now;
    while (data.n && !c->closing) {
        if (c->in.head_n < sizeof(c->in.head)) {
            c->in.head[c->in.head_n++] = data.p[0];
            data = slice_skip(data, 1);
            if (c->in.head_n < sizeof(c->in.head) || !begin_frame(net, c)) {
                continue;
            }
        }
        data = slice_skip(data, take(net, c, data));
        if (c->in.frame.n == c->in.frame_len) {
            end_frame(net, c);
        } else if (data.n == 0) {
            go_on(net, c);
        }
    }
}

// The limit that a client has exceeded while others wait for its memory. NULL: none.
static const char *exceeded_by(const struct knet *net, const struct kconn *c)
{
    const struct kincoming *in = &c->in;
    if (!in->taken || c->paused || TAILQ_EMPTY(&in->pool->waiting)) {
        return NULL;
    }
    int64_t ms = mono_diff_ms(net->env->now, in->since);
    int64_t silent_ms = mono_diff_ms(net->env->now, c->heard);
    if (ms >= KLIMIT_RECEIVE_PAUSE_MS && silent_ms >= KLIMIT_RECEIVE_PAUSE_MS) {
        return KLIMIT_NAME(RECEIVE_PAUSE_MS);
    }
    return ms >= KLIMIT_RECEIVE_MS ? KLIMIT_NAME(RECEIVE_MS) : NULL;
}

static void on_timer(void *owner)
{
    struct knet *net = owner;
    const struct kreceiver *in = &net->receiver;
    for (size_t i = 0; i < net->at_cap && !net->loop->budget.requests_full; i++) {
        struct kconn *c = net->at[i];
        const char *limit = c ? exceeded_by(net, c) : NULL;
        if (limit) {
            kconn_refuse(net, c,
                         "a large request came in slowly, while others waited for its memory (%s)",
                         limit);
        }
    }
    if (!TAILQ_EMPTY(&in->pool.waiting) || !TAILQ_EMPTY(&in->login_pool.waiting)) {
        set_timer(net);
    }
}
