// SPDX-License-Identifier: Apache-2.0
#include "broker/server/conn.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/hash.h"
#include "base/log_rate.h"
#include "base/mem.h"
#include "broker/server/server.h"
#include "broker/server/split.h"

enum { GATHER_MAX = 64 * 1024 }; // shorter answers are sent together

enum { IDLE_CHECK_MS = 10000 };

static void close_idle(void *owner)
{
    struct kbroker *b = owner;
    for (size_t i = 0; i < b->conns.at_cap && b->set->idle_ms >= 0; i++) {
        struct kconn *c = b->conns.at[i];
        if (c && !c->queued && !c->unsent &&
            mono_diff_ms(b->env->now, c->heard) >= b->set->idle_ms) {
            kconn_close(b, c);
        }
    }
    kloop_after(&b->loop, &b->conns.idle_timer, IDLE_CHECK_MS);
}

void kconns_init(struct kbroker *b, const struct kroute *routes, size_t routes_n)
{
    struct kconns *cs = &b->conns;
    ktimer_init(&cs->idle_timer, close_idle, b);
    kloop_after(&b->loop, &cs->idle_timer, IDLE_CHECK_MS);
    cs->routes = routes;
    cs->routes_n = routes_n;
    cs->metrics =
        b->set->metrics.name ? mem_zalloc(routes_n * sizeof(struct krequest_metrics *)) : NULL;
    TAILQ_INIT(&cs->due);
    TAILQ_INIT(&cs->greedy);
    kintake_init(&cs->intake);
    kadmission_init(b);
}

void kconns_fini(struct kconns *cs)
{
    kintake_fini(&cs->intake);
    kadmission_fini(&cs->admission);
    for (size_t i = 0; cs->metrics && i < cs->routes_n; i++) {
        mem_free(cs->metrics[i]);
    }
    mem_free(cs->metrics);
    mem_free(cs->at);
}

struct kconn *kconn_at(struct kbroker *b, uint32_t id)
{
    must(id < b->conns.at_cap && b->conns.at[id]);
    return b->conns.at[id];
}

static void set_due(struct kconn *c, struct kconn_list *to)
{
    if (c->due) {
        TAILQ_REMOVE(c->due, c, due_link);
    }
    c->due = to;
    if (to) {
        TAILQ_INSERT_TAIL(to, c, due_link);
    }
}

static void mark_due(struct kbroker *b, struct kconn *c)
{
    if (!c->due) {
        set_due(c, c->is_greedy ? &b->conns.greedy : &b->conns.due);
    }
}

// The requests that hold the memory may wait for others, as producers do for the fetches of
// followers. So a connection without requests is still read.
static bool lacks_memory(const struct kbroker *b, const struct kconn *c)
{
    size_t max = kauth_is_in(b, c) ? KLIMIT_CONN_REQUEST_BYTES : KBUDGET_SMALL;
    return c->queued && (b->loop.budget.requests_full || (c->held > max && c->next));
}

static void set_paused(struct kbroker *b, struct kconn *c, bool pause)
{
    if (pause != c->paused && !c->closing) {
        c->paused = pause;
        b->env->ops->pause(b->env, c->id, pause);
    }
}

void kconn_update_pause(struct kbroker *b, struct kconn *c)
{
    set_paused(b, c,
               !b->ready || lacks_memory(b, c) || c->queued >= KLIMIT_CONN_REQUESTS ||
                   c->unsent > KLIMIT_CONN_UNSENT_BYTES || c->in.waits || c->throttle.timer.place);
}

// ---- life

void kconn_on_accept(struct kbroker *b, const struct env_event *ev, uint32_t listener)
{
    struct kconns *cs = &b->conns;
    size_t before = cs->at_cap;
    mem_grow((void **)&cs->at, &cs->at_cap, ev->conn + 1, sizeof(struct kconn *));
    memset(cs->at + before, 0, (cs->at_cap - before) * sizeof(struct kconn *));
    struct kconn *c = mem_zalloc(sizeof(*c));
    *c = (struct kconn){.b = b,
                        .id = ev->conn,
                        .listener = listener,
                        .serial = ++cs->serials,
                        .peer = ev->accept.peer,
                        .heard = ev->now};
    kaddress_fmt(&c->peer, c->ip);
    TAILQ_INIT(&c->queue);
    cs->at[c->id] = c;
    b->loop.files.connections++;
    b->env->ops->watch(b->env, c->id, true, 0);
    if (kloop_is_stopping(&b->loop) || !kadmission_admit(b, c)) {
        kconn_close(b, c);
        return;
    }
    if (ev->accept.name.p) {
        kauth_on_certificate(b, c, ev->accept.name);
    }
    kconn_update_pause(b, c);
}

static void release(struct kconn *c, struct krequest *r)
{
    TAILQ_REMOVE(&c->queue, r, link);
    c->queued--;
    c->held -= r->held;
}

// A request that a handler works on stays with it, without a connection, until it is answered.
static void drop_requests(struct kbroker *b, struct kconn *c, bool keeps_produce)
{
    c->next = NULL;
    for (struct krequest *r = TAILQ_FIRST(&c->queue), *next; r; r = next) {
        next = TAILQ_NEXT(r, link);
        if (keeps_produce && r->head.key == KAPI_produce) {
            c->next = !c->next && r->state == KREQUEST_QUEUED ? r : c->next;
            continue;
        }
        release(c, r);
        r->conn = NULL;
        c->begun -= r->state == KREQUEST_BEGUN;
        if (r->state != KREQUEST_BEGUN) {
            krequest_free(b, &r);
        } else if (r->cancel) {
            r->cancel(r);
        }
    }
}

void kconn_close(struct kbroker *b, struct kconn *c)
{
    if (!c->closing) {
        c->closing = true;
        b->env->ops->close(b->env, c->id);
        kintake_drop(b, c);
    }
}

// Files stay open until everything is sent.
static void set_unsent(struct kbroker *b, struct kconn *c, size_t unsent)
{
    c->unsent = unsent;
    if (unsent == 0) {
        kbudget_on_sent(b, c, 0);
    }
    while (unsent == 0 && c->files_n) {
        kreads_close(&b->store.reads, &c->files[--c->files_n]);
    }
}

static void free_conn(struct kbroker *b, struct kconn *c)
{
    drop_requests(b, c, false);
    set_due(c, NULL);
    b->loop.files.connections--;
    buf_fini(&c->out);
    kauth_fini(&c->auth);
    kthrottle_drop(b, c);
    mem_free(c->files);
    mem_free(c);
}

void kconn_on_closed(struct kbroker *b, uint32_t id)
{
    struct kconn *c = kconn_at(b, id);
    bool by_client = !c->closing;
    c->closing = c->is_gone = true;
    b->conns.at[id] = NULL;
    drop_requests(b, c, by_client && b->ready && kauth_is_in(b, c));
    kintake_drop(b, c);
    kauth_on_closed(b, c);
    kadmission_on_closed(b, c);
    if (c->on_close) {
        c->on_close(b, c);
    }
    set_unsent(b, c, 0);
    if (c->next) {
        mark_due(b, c);
    } else {
        free_conn(b, c);
    }
}

// ---- requests and answers

void kconn_on_request(struct kbroker *b, struct kconn *c, struct krequest *r)
{
    r->conn = c;
    r->came = b->env->now;
    TAILQ_INSERT_TAIL(&c->queue, r, link);
    c->queued++;
    c->next = c->next ? c->next : r;
    kbudget_hold(b, r, sizeof(*r) + r->frame.n);
    mark_due(b, c);
}

static bool may_begin(const struct kconn *c, const struct krequest *r)
{
    if (!c->is_gone && (c->unsent > KLIMIT_CONN_UNSENT_BYTES || c->closing ||
                        c->throttle.timer.place || c->auth.checking)) {
        return false;
    }
    const struct krequest *before = TAILQ_PREV(r, krequests, link);
    return c->begun == 0 ||
           (r->head.key == KAPI_produce && before->head.key == KAPI_produce && !before->holds_next);
}

static void send_out(struct kbroker *b, struct kconn *c, struct buf *out)
{
    size_t n = out->n;
    if (n && !c->closing) {
        set_unsent(b, c, b->env->ops->send(b->env, c->id, out));
        kbudget_on_sent(b, c, n);
    }
}

bool kconn_sends_files(const struct kbroker *b, const struct kconn *c)
{
    return !b->set->listeners[c->listener].tls.is_on;
}

static void put_files(struct kbroker *b, struct kconn *c, struct krequest *r)
{
    size_t from = 0;
    mem_grow((void **)&c->files, &c->files_cap, c->files_n + (size_t)r->files_n, sizeof(*c->files));
    for (int32_t i = 0; i < r->files_n; i++) {
        const struct plog_range range = r->files[i];
        buf_put(&c->out, r->out.p + from, r->gaps[i] - from);
        from = r->gaps[i];
        c->files[c->files_n++] = range;
        size_t in_memory = c->out.n + (kconn_sends_files(b, c) ? 0 : range.n);
        set_unsent(b, c,
                   b->env->ops->send_file(b->env, c->id, &c->out, range.fd, range.at, range.n));
        kbudget_on_sent(b, c, in_memory);
    }
    buf_put(&c->out, r->out.p + from, r->out.n - from);
    r->files_n = 0;
}

static void put_out(struct kbroker *b, struct kconn *c, struct buf *out)
{
    if (out->n < GATHER_MAX) {
        buf_put(&c->out, out->p, out->n);
        return;
    }
    send_out(b, c, &c->out);
    send_out(b, c, out);
}

static void put_split(struct kbroker *b, struct kconn *c, struct krequest *r)
{
    buf_put(&c->out, r->out.p, r->split->at);
    put_out(b, c, &r->split->elements);
    buf_put(&c->out, r->out.p + r->split->at, r->out.n - r->split->at);
}

// Sends the answers at the head of the queue.
static void flush(struct kbroker *b, struct kconn *c)
{
    struct krequest *r;
    while ((r = TAILQ_FIRST(&c->queue)) && r->state == KREQUEST_ANSWERED) {
        release(c, r);
        if (!c->closing && r->files_n) {
            put_files(b, c, r);
        } else if (!c->closing && r->split) {
            put_split(b, c, r);
        } else if (!c->closing) {
            put_out(b, c, &r->out);
        }
        krequest_free(b, &r);
        if (c->out.n >= GATHER_MAX) {
            send_out(b, c, &c->out);
        }
    }
}

void kconn_refuse(struct kbroker *b, struct kconn *c, const char *fmt, ...)
{
    char why[256];
    va_list ap;
    va_start(ap, fmt);
    vsnprintf(why, sizeof(why), fmt, ap);
    va_end(ap);
    if (!c->closing) {
        log_some(&b->env->log, LOG_WARN, LOG_MANY, hash_bytes(0, slice_str(c->ip)),
                 "closed the connection of %s: %s", c->ip, why);
        send_out(b, c, &c->out);
        kconn_close(b, c);
    }
}

void kconn_on_answer(struct kbroker *b, struct kconn *c)
{
    must(c->begun > 0);
    c->begun--;
    mark_due(b, c);
}

void kconn_on_part(struct kbroker *b, struct kconn *c, struct krequest *r)
{
    r->state = KREQUEST_QUEUED;
    c->next = r;
    kconn_on_answer(b, c);
}

// ---- turns

// Serves the next request, which stays in the queue even if it is answered at once. Returns the
// time when its handler has returned.
static struct mono serve(struct kbroker *b, struct kconn *c, struct mono now)
{
    struct krequest *r = c->next;
    c->next = TAILQ_NEXT(r, link);
    r->state = KREQUEST_BEGUN;
    c->begun++;
    krequest_serve(b, r);
    struct mono end = b->env->ops->clock(b->env);
    kthrottle_on_work(b, r, (double)(end.ns - now.ns) / 1e6);
    return end;
}

// Gives a connection its share of the turn. Returns the time at its end.
static struct mono run(struct kbroker *b, struct kconn *c, struct mono now)
{
    int64_t end_ns = now.ns + (int64_t)KLIMIT_CONN_TURN_US * 1000;
    flush(b, c);
    while (c->next && may_begin(c, c->next) && now.ns < end_ns) {
        if (kauth_allows(b, c, c->next)) {
            now = serve(b, c, now);
            flush(b, c);
        } else {
            send_out(b, c, &c->out); // answers to what came before it
            kconn_close(b, c);
            c->next = NULL;
        }
    }
    send_out(b, c, &c->out);
    if (c->auth.state == KAUTH_OVER && !c->begun) {
        kconn_close(b, c); // after the answer that says so
    }
    now = b->env->ops->clock(b->env);
    c->is_greedy = now.ns >= end_ns;
    set_due(c, c->next && may_begin(c, c->next) ? &b->conns.greedy : NULL);
    kconn_update_pause(b, c);
    if (c->is_gone && !c->due) {
        free_conn(b, c);
    }
    return now;
}

// One greedy connection gets in line with the others in each turn, so that none starves.
static void begin_turn(struct kbroker *b, struct mono now)
{
    struct kconns *cs = &b->conns;
    cs->turn_of = b->env->now;
    cs->turn_end.ns = now.ns + (int64_t)KLIMIT_TURN_US * 1000;
    if (!TAILQ_EMPTY(&cs->greedy)) {
        set_due(TAILQ_FIRST(&cs->greedy), &cs->due);
    }
}

// A connection is not read while its requests wait for a turn. Otherwise its queue could grow, or
// its end could overtake requests that need no response.
static void pause_waiting(struct kbroker *b, const struct kconn_list *list)
{
    struct kconn *c;
    TAILQ_FOREACH (c, list, due_link) {
        set_paused(b, c, c->paused || c->next);
    }
}

static struct kconn *next_due(const struct kconns *cs)
{
    return TAILQ_EMPTY(&cs->due) ? TAILQ_FIRST(&cs->greedy) : TAILQ_FIRST(&cs->due);
}

void kconns_run(struct kbroker *b)
{
    struct kconns *cs = &b->conns;
    if (b->ready && next_due(cs)) {
        struct mono now = b->env->ops->clock(b->env);
        if (cs->turn_of.ns != b->env->now.ns) {
            begin_turn(b, now);
        }
        while (next_due(cs) && now.ns < cs->turn_end.ns) {
            now = run(b, next_due(cs), now);
        }
    }
    kbudget_check(b);
    if (b->ready && next_due(cs)) {
        pause_waiting(b, &cs->due);
        pause_waiting(b, &cs->greedy);
        kloop_at(&b->loop, &cs->next_turn, b->env->now);
    }
}

// ---- all of them

void kconn_on_waited(struct kbroker *b, struct kconn *c)
{
    kconn_update_pause(b, c);
    mark_due(b, c);
}

void kconn_on_drained(struct kbroker *b, uint32_t id)
{
    struct kconn *c = kconn_at(b, id);
    set_unsent(b, c, 0);
    mark_due(b, c);
}

void kconns_resume(struct kbroker *b)
{
    for (size_t i = 0; i < b->conns.at_cap; i++) {
        if (b->conns.at[i]) {
            kconn_update_pause(b, b->conns.at[i]);
        }
    }
}

void kconns_close_all(struct kbroker *b)
{
    for (size_t i = 0; i < b->conns.at_cap; i++) {
        if (b->conns.at[i]) {
            kconn_close(b, b->conns.at[i]);
        }
    }
}

void kconns_on_metadata(struct kbroker *b, const struct kmetadata_delta *d)
{
    kthrottle_on_entity(b, d->removed_entity, false);
    kthrottle_on_entity(b, d->entity, true);
    if (d->settings) {
        kadmission_configure(b);
    }
    if (d->became_ready) {
        kconns_resume(b);
    }
}
