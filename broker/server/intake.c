// SPDX-License-Identifier: Apache-2.0
#include "broker/server/intake.h"

#include <stdio.h>

#include "base/hash.h"
#include "base/log_rate.h"
#include "base/mem.h"
#include "broker/server/server.h"

enum {
    HEADER_MIN = 8,                   // key, version, correlation id
    BEFORE_LOGIN_MAX = 512 * 1024,    // sasl.server.max.receive.size
    EARLY_MAX = 128 * 1024,           // without the budget: enough for the usual batches
    RESERVED_MAX = 128 * 1024 * 1024, // the budget; a larger request comes in alone
    SLOW_MS = 5000,                   // for a request that holds a part of it, while others wait
    CHECK_MS = 1000,
    OFFER_MIN = 8 * 1024,    // fewer bytes are copied
    OFFER_MAX = 1024 * 1024, // so that a slow connection does not look idle
    SPARE_MIN = 4 * 1024,
    SPARE_MAX = 256 * 1024,
};

void kintake_init(struct kintake *in)
{
    *in = (struct kintake){0};
    TAILQ_INIT(&in->waiting);
}

void kintake_fini(struct kintake *in)
{
    must(in->reserved == 0);
    while (in->spare_n) {
        buf_fini(&in->spare[--in->spare_n]);
    }
}

// ---- memory

static void take_memory(struct kintake *in, struct buf *to, size_t n)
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

void kintake_recycle(struct kintake *in, struct buf *frame)
{
    if (frame->cap >= SPARE_MIN && frame->cap <= SPARE_MAX && in->spare_n < KINTAKE_SPARE) {
        buf_clear(frame);
        in->spare[in->spare_n++] = *frame;
        *frame = (struct buf){0};
    }
    buf_fini(frame);
}

// ---- the budget

static bool reserve(struct kbroker *b, struct kconn *c)
{
    struct kintake *in = &b->conns.intake;
    size_t n = c->in.frame_len;
    if (b->conns.full || (in->reserved && in->reserved + n > RESERVED_MAX)) {
        return false;
    }
    in->reserved += n;
    c->in.reserved = n;
    c->in.since = b->env->now;
    c->in.frame.p = mem_realloc(c->in.frame.p, n);
    c->in.frame.cap = n;
    return true;
}

static void set_timer(struct kbroker *b)
{
    struct ktimer *t = &b->conns.intake.timer;
    if (!t->place) {
        t->kind = KTIMER_INTAKE;
        ktimers_set(&b->timers, t, mono_add_ms(b->env->now, CHECK_MS));
    }
}

static void wait(struct kbroker *b, struct kconn *c)
{
    c->in.waits = true;
    c->in.since = b->env->now;
    TAILQ_INSERT_TAIL(&b->conns.intake.waiting, c, in.waits_link);
    kconn_update_pause(b, c);
    set_timer(b);
}

static void stop_waiting(struct kbroker *b, struct kconn *c)
{
    if (c->in.waits) {
        c->in.waits = false;
        TAILQ_REMOVE(&b->conns.intake.waiting, c, in.waits_link);
        kconn_update_pause(b, c);
    }
}

static void offer(struct kbroker *b, struct kconn *c);

static bool is_slow(const struct kbroker *b, const struct kconn *c)
{
    return mono_diff_ms(b->env->now, c->in.since) >= SLOW_MS;
}

// Serves those that wait, oldest first. A smaller request overtakes a larger one for which there is
// not enough, or a few slow clients could hold up everybody.
void kintake_serve_waiting(struct kbroker *b)
{
    struct kconn *c = TAILQ_FIRST(&b->conns.intake.waiting), *next;
    for (; c; c = next) {
        next = TAILQ_NEXT(c, in.waits_link);
        if (reserve(b, c)) {
            stop_waiting(b, c);
            offer(b, c);
        }
    }
}

static void release(struct kbroker *b, struct kconn *c)
{
    b->conns.intake.reserved -= c->in.reserved;
    c->in.reserved = 0;
    kintake_serve_waiting(b);
}

void kintake_drop(struct kbroker *b, struct kconn *c)
{
    stop_waiting(b, c);
    buf_fini(&c->in.frame);
    release(b, c);
}

// ---- frames

static void refuse(struct kbroker *b, struct kconn *c, const char *why)
{
    char peer[KCONN_PEER_TEXT];
    kconn_fmt_ip(c, peer);
    log_some(&b->env->log, LOG_WARN, LOG_MANY, hash_bytes(0, slice_of(c->peer.ip, 16)),
             "closed the connection of %s: %s", peer, why);
    kconn_close(b, c);
}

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

static bool begin_frame(struct kbroker *b, struct kconn *c)
{
    int64_t len = (int32_t)be32_get(c->in.head);
    bool is_in = kauth_is_in(b, c);
    if (len < 0 || len > b->set->request_max || (!is_in && len > BEFORE_LOGIN_MAX)) {
        const char *what = foreign(c->in.head);
        char text[128];
        what = !what && !is_in && len >= 0 ? "it sends a large request before it has authenticated"
                                           : what;
        snprintf(text, sizeof(text), "a request of %lld bytes; socket.request.max.bytes is %lld",
                 (long long)len, (long long)b->set->request_max);
        refuse(b, c, what ? what : text);
        return false;
    }
    if (len < HEADER_MIN && !c->auth.raw) {
        refuse(b, c, "it sends something else than Kafka's requests");
        return false;
    }
    c->in.frame_len = (size_t)len;
    take_memory(&b->conns.intake, &c->in.frame, (size_t)(len < EARLY_MAX ? len : EARLY_MAX));
    return true;
}

static void end_frame(struct kbroker *b, struct kconn *c)
{
    struct buf why = {0};
    c->in.head_n = 0;
    if (kauth_is_raw(b, c, buf_slice(&c->in.frame))) {
        kauth_on_raw(b, c, buf_slice(&c->in.frame));
        kintake_recycle(&b->conns.intake, &c->in.frame);
        release(b, c);
        return;
    }
    struct krequest *r = krequest_new(&c->in.frame, &why);
    if (r) {
        kconn_on_request(b, c, r);
        release(b, c);
    } else {
        buf_put_u8(&why, 0);
        refuse(b, c, (const char *)why.p);
    }
    buf_fini(&why);
}

// The rest of a large frame can be read into its own memory.
static void offer(struct kbroker *b, struct kconn *c)
{
    const struct kincoming *in = &c->in;
    size_t room = in->frame.cap - in->frame.n, missing = in->frame_len - in->frame.n;
    room = room < missing ? room : missing;
    if (missing >= OFFER_MIN && room) {
        b->env->ops->offer(b->env, c->id, in->frame.p + in->frame.n,
                           room < OFFER_MAX ? room : OFFER_MAX);
    }
}

// A frame has come in up to here.
static void go_on(struct kbroker *b, struct kconn *c)
{
    bool may_read = c->in.frame.n < EARLY_MAX || c->in.reserved;
    if (may_read || (TAILQ_EMPTY(&b->conns.intake.waiting) && reserve(b, c))) {
        offer(b, c);
    } else {
        wait(b, c);
        kintake_serve_waiting(b);
    }
}

// Returns how many bytes it has taken.
static size_t take(struct kconn *c, struct slice data)
{
    struct buf *f = &c->in.frame;
    size_t missing = c->in.frame_len - f->n;
    size_t n = data.n < missing ? data.n : missing;
    if (data.p == f->p + f->n) { // read into an offer
        f->n += n;
    } else {
        buf_put(f, data.p, n);
    }
    return n;
}

void kintake_on_data(struct kbroker *b, const struct env_event *ev)
{
    struct kconn *c = kconn_at(b, ev->conn);
    struct slice data = ev->data;
    c->heard = ev->now;
    while (data.n && !c->closing) {
        if (c->in.head_n < sizeof(c->in.head)) {
            c->in.head[c->in.head_n++] = data.p[0];
            data = slice_skip(data, 1);
            if (c->in.head_n < sizeof(c->in.head) || !begin_frame(b, c)) {
                continue;
            }
        }
        data = slice_skip(data, take(c, data));
        if (c->in.frame.n == c->in.frame_len) {
            end_frame(b, c);
        } else if (data.n == 0) {
            go_on(b, c);
        }
    }
}

void kintake_on_timer(struct kbroker *b)
{
    for (size_t i = 0; i < b->conns.at_cap && !TAILQ_EMPTY(&b->conns.intake.waiting); i++) {
        struct kconn *c = b->conns.at[i];
        if (c && c->in.reserved && is_slow(b, c)) {
            refuse(b, c, "a large request came in slowly, while others waited for its memory");
        }
    }
    if (!TAILQ_EMPTY(&b->conns.intake.waiting)) {
        set_timer(b);
    }
}
