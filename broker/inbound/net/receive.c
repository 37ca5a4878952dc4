// SPDX-License-Identifier: Apache-2.0
#include "broker/inbound/net/receive.h"

#include "base/mem.h"
#include "broker/inbound/net/net.h"

enum {
    HEADER_MIN = 8,                // key, version, correlation id
    EARLY_BYTES = 128 * 1024,      // enough for the usual batches
    EARLY_LOGIN_BYTES = 16 * 1024, // enough for the usual tokens
    STEP_MIN = 32 * 1024,          // the least by which a frame grows
    LENGTH_BYTES = 4,
    CHECK_MS = 250,
    OFFER_MIN = 8 * 1024,    // fewer bytes are copied
    OFFER_MAX = 1024 * 1024, // so that a slow connection does not look idle
    SPARE_MIN = 4 * 1024,
    SPARE_MAX = 2 * 1024 * 1024,
    SPARES_BYTES = 8 * 1024 * 1024,
};

// ---- memory

// Takes the latest spare frame with room for n bytes, unless it has more than twice that.
static bool take_spare(struct kreceiver *in, struct buf *to, size_t n)
{
    for (size_t i = in->spare_n; i-- > 0;) {
        if (in->spare[i].cap >= n && in->spare[i].cap / 2 <= n) {
            *to = in->spare[i];
            in->spare[i] = in->spare[--in->spare_n];
            in->spare_bytes -= to->cap;
            return true;
        }
    }
    return false;
}

// While the pool has plenty, a large request gets a spare frame for all its bytes.
static void take_memory(struct kconn *c)
{
    struct kreceiver *all = &c->net->receiver;
    struct kincoming *in = &c->in;
    size_t n = in->frame_len < in->pool->early ? in->frame_len : in->pool->early;
    bool has_plenty = in->pool->taken + 2 * in->frame_len <= in->pool->max / 2 &&
                      !c->net->loop->budget.requests_full;
    if (n < SPARE_MIN) {
        buf_grow(&in->frame, n);
    } else if (n < in->frame_len && has_plenty && take_spare(all, &in->frame, in->frame_len)) {
        in->taken = in->frame.cap - n;
        in->pool->taken += in->taken;
        in->since = c->net->env->now;
    } else if (!take_spare(all, &in->frame, n)) {
        n += n == in->frame_len ? LENGTH_BYTES : 0; // see offer()
        in->frame = (struct buf){.p = mem_alloc(n), .cap = n};
    }
}

static void drop_spare(struct kreceiver *in, size_t i)
{
    in->spare_bytes -= in->spare[i].cap;
    buf_fini(&in->spare[i]);
    in->spare[i] = in->spare[--in->spare_n];
}

void kreceiver_recycle(struct kreceiver *in, struct buf *frame)
{
    if (frame->cap < SPARE_MIN || frame->cap > SPARE_MAX) {
        buf_fini(frame);
        return;
    }
    while (in->spare_n == KRECEIVER_SPARE || in->spare_bytes + frame->cap > SPARES_BYTES) {
        drop_spare(in, in->drops++ % in->spare_n);
    }
    buf_clear(frame);
    in->spare_bytes += frame->cap;
    in->spare[in->spare_n++] = *frame;
    *frame = (struct buf){0};
}

void kreceiver_trim(struct kreceiver *in)
{
    while (in->spare_n) {
        drop_spare(in, 0);
    }
}

// ---- the pools

static void resize(struct kconn *c, size_t cap)
{
    struct kincoming *in = &c->in;
    in->since = in->taken ? in->since : c->net->env->now;
    in->pool->taken += cap - in->frame.cap;
    in->taken += cap - in->frame.cap;
    in->frame.p = mem_realloc(in->frame.p, cap);
    in->frame.cap = cap;
}

// Gives a frame more memory. Returns false if none is available.
static bool grow(struct kconn *c)
{
    const struct kpool *pool = c->in.pool;
    size_t cap = c->in.frame.cap, missing = c->in.frame_len - cap;
    size_t step = cap / 4 > STEP_MIN ? cap / 4 : STEP_MIN;
    if (missing < step || pool->taken + missing <= pool->max / 2) {
        step = missing;
    }
    if (c->net->loop->budget.requests_full ||
        (pool->finisher != c && pool->taken + step > pool->max)) {
        return false;
    }
    resize(c, cap + step);
    return true;
}

static void set_waits(struct kconn *c, bool waits)
{
    if (waits == c->in.waits) {
        return;
    }
    c->in.waits = waits;
    if (waits) {
        TAILQ_INSERT_TAIL(&c->in.pool->waiting, c, in.waits_link);
        if (!c->net->receiver.timer.place) {
            kloop_after(c->net->loop, &c->net->receiver.timer, CHECK_MS);
        }
    } else {
        TAILQ_REMOVE(&c->in.pool->waiting, c, in.waits_link);
        c->in.since = c->net->env->now;
    }
    kconn_update_pause(c);
}

static size_t missing_of(const struct kconn *c)
{
    return c->in.frame_len - c->in.frame.n;
}

// Lets env read the rest of a large frame directly into the frame's memory. If the length of the
// next frame fits behind it, one read is enough for each frame. A frame of a login may be freed
// before that length is taken.
static void offer(struct kconn *c)
{
    const struct buf *f = &c->in.frame;
    size_t wanted = missing_of(c) + (klogin_is_complete(c) && !c->login.raw ? LENGTH_BYTES : 0);
    size_t room = f->cap - f->n < wanted ? f->cap - f->n : wanted;
    if (missing_of(c) >= OFFER_MIN && room) {
        c->net->env->ops->offer(c->net->env, c->id, f->p + f->n,
                                room < OFFER_MAX ? room : OFFER_MAX);
    }
}

static void resume(struct kconn *c)
{
    if (grow(c)) {
        set_waits(c, false);
        offer(c);
    }
}

// If incomplete frames have taken the whole pool, the one nearest to its end may exceed the limit.
static void choose_finisher(struct kpool *pool)
{
    if (pool->finisher || TAILQ_EMPTY(&pool->waiting)) {
        return;
    }
    struct kconn *c, *best = TAILQ_FIRST(&pool->waiting);
    TAILQ_FOREACH (c, &pool->waiting, in.waits_link) {
        best = missing_of(c) < missing_of(best) ? c : best;
    }
    pool->finisher = best;
    resume(best);
}

static void serve_waiting(struct kpool *pool)
{
    for (struct kconn *c = TAILQ_FIRST(&pool->waiting), *next; c; c = next) {
        next = TAILQ_NEXT(c, in.waits_link);
        resume(c);
    }
    choose_finisher(pool);
}

void kreceiver_serve_waiting(struct knet *net)
{
    serve_waiting(&net->receiver.pool);
    serve_waiting(&net->receiver.login_pool);
}

static void release(struct kconn *c)
{
    struct kpool *pool = c->in.pool;
    if (c->in.taken || (pool && pool->finisher == c)) {
        pool->taken -= c->in.taken;
        pool->finisher = pool->finisher == c ? NULL : pool->finisher;
        c->in.taken = 0;
        serve_waiting(pool);
    }
}

void kreceiver_drop(struct kconn *c)
{
    set_waits(c, false);
    buf_fini(&c->in.frame);
    release(c);
}

// ---- frames

// Recognises other protocols by their first four bytes. Returns the text for the log, or NULL.
static const char *foreign_protocol(const uint8_t *p)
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

static bool begin_frame(struct kconn *c)
{
    struct knet *net = c->net;
    int64_t len = (int32_t)be32_get(c->in.head);
    bool is_authenticated = klogin_is_complete(c);
    const char *what = foreign_protocol(c->in.head);
    int64_t login_max = net->set->listeners[c->listener].sasl.login_bytes_max;
    bool exceeds_login = !is_authenticated && len > login_max;
    if (what && (exceeds_login || len > net->set->request_max)) {
        kconn_refuse(c, "%s", what);
    } else if (exceeds_login) {
        kconn_refuse(c, "it sends a large request before it has authenticated (%s)",
                     login_max < KLIMIT_LOGIN_REQUEST_BYTES ? "sasl.server.max.receive.size"
                                                            : KLIMIT_NAME(LOGIN_REQUEST_BYTES));
    } else if (len < 0 || len > net->set->request_max) {
        kconn_refuse(c, "a request of %lld bytes; socket.request.max.bytes is %lld", (long long)len,
                     (long long)net->set->request_max);
    } else if (len < HEADER_MIN && !c->login.raw) {
        kconn_refuse(c, "it sends something else than Kafka's requests");
    } else {
        struct kreceiver *in = &net->receiver;
        c->in.frame_len = (size_t)len;
        c->in.pool = is_authenticated ? &in->pool : &in->login_pool;
        take_memory(c);
    }
    return !c->closing;
}

static void end_frame(struct kconn *c)
{
    c->in.head_n = 0;
    if (klogin_take_raw(c, buf_slice(&c->in.frame))) {
        kreceiver_recycle(&c->net->receiver, &c->in.frame);
    } else {
        struct krequest *r = krequest_new(c, &c->in.frame);
        if (r) {
            kconn_on_request(c, r);
        }
    }
    release(c);
}

// Appends data to the frame, up to the frame's end. Returns how many bytes it has used.
static size_t take(struct kconn *c, struct slice data)
{
    struct buf *f = &c->in.frame;
    size_t n = data.n < missing_of(c) ? data.n : missing_of(c);
    if (data.p == f->p + f->n) { // env has read into the offered memory
        f->n += n;
        return n;
    }
    if (f->n + n > f->cap) { // env has read more than was offered
        resize(c, f->n + n);
    }
    buf_put(f, data.p, n);
    return n;
}

void kreceiver_on_data(struct knet *net, const struct env_event *ev)
{
    struct kconn *c = kconn_at(net, ev->conn);
    struct slice data = ev->data;
    c->last_read = ev->now;
    while (data.n && !c->closing) {
        if (c->in.head_n < sizeof(c->in.head)) {
            c->in.head[c->in.head_n++] = data.p[0];
            data = slice_skip(data, 1);
            if (c->in.head_n < sizeof(c->in.head) || !begin_frame(c)) {
                continue;
            }
        }
        data = slice_skip(data, take(c, data));
        if (c->in.frame.n == c->in.frame_len) {
            end_frame(c);
        } else if (c->in.frame.n < c->in.frame.cap || grow(c)) {
            offer(c);
        } else {
            set_waits(c, true);
            choose_finisher(c->in.pool);
        }
    }
}

// Closes a connection that sends slowly while others wait for its memory.
static void close_if_slow(struct kconn *c)
{
    const struct knet *net = c->net;
    if (!c->in.taken || c->paused || TAILQ_EMPTY(&c->in.pool->waiting) ||
        net->loop->budget.requests_full) {
        return;
    }
    int64_t ms = mono_diff_ms(net->env->now, c->in.since);
    bool has_paused = ms >= KLIMIT_RECEIVE_PAUSE_MS &&
                      mono_diff_ms(net->env->now, c->last_read) >= KLIMIT_RECEIVE_PAUSE_MS;
    if (has_paused || ms >= KLIMIT_RECEIVE_MS) {
        kconn_refuse(c, "a large request came in slowly, while others waited for its memory (%s)",
                     has_paused ? KLIMIT_NAME(RECEIVE_PAUSE_MS) : KLIMIT_NAME(RECEIVE_MS));
    }
}

static void on_timer(void *owner)
{
    struct knet *net = owner;
    struct kreceiver *in = &net->receiver;
    knet_for_each_conn(net, close_if_slow);
    if (!TAILQ_EMPTY(&in->pool.waiting) || !TAILQ_EMPTY(&in->login_pool.waiting)) {
        kloop_after(net->loop, &in->timer, CHECK_MS);
    }
}

void kreceiver_init(struct knet *net)
{
    struct kreceiver *in = &net->receiver;
    kmemory_init(net);
    *in = (struct kreceiver){
        .pool = {.early = EARLY_BYTES,
                 .max = kbudget_share(net->set->memory_limit, KLIMIT_RECEIVING_BYTES)},
        .login_pool = {.early = EARLY_LOGIN_BYTES, .max = KLIMIT_RECEIVING_LOGIN_BYTES}};
    TAILQ_INIT(&in->pool.waiting);
    TAILQ_INIT(&in->login_pool.waiting);
    ktimer_init(&in->timer, on_timer, net);
}

void kreceiver_fini(struct kreceiver *in)
{
    must(in->pool.taken == 0);
    must(in->login_pool.taken == 0);
    kreceiver_trim(in);
}
