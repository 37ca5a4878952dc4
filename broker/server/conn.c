// SPDX-License-Identifier: Apache-2.0
#include "broker/server/conn.h"

#include <stdio.h>

#include "base/log_rate.h"
#include "base/mem.h"
#include "broker/server/server.h"

enum {
    QUEUED_MAX = 64,              // requests of a connection; most clients have 5 in flight
    UNSENT_MAX = 1024 * 1024,     // bytes of answers; above it the next request waits
    GATHER_MAX = 64 * 1024,       // shorter answers are sent together
    HELD_MAX = 256 * 1024 * 1024, // bytes of the requests of all connections
};

void kconns_init(struct kconns *cs)
{
    *cs = (struct kconns){0};
    TAILQ_INIT(&cs->due);
    kintake_init(&cs->intake);
}

void kconns_fini(struct kconns *cs)
{
    must(cs->n == 0);
    kintake_fini(&cs->intake);
    mem_free(cs->at);
}

struct kconn *kconn_at(struct kbroker *b, uint32_t id)
{
    must(id < b->conns.at_cap && b->conns.at[id]);
    return b->conns.at[id];
}

void kconn_fmt_ip(const struct kconn *c, char text[KCONN_PEER_TEXT])
{
    const uint8_t *ip = c->peer.ip;
    if (c->peer.family == 4) {
        snprintf(text, KCONN_PEER_TEXT, "%u.%u.%u.%u", ip[0], ip[1], ip[2], ip[3]);
        return;
    }
    size_t n = 0;
    for (size_t i = 0; i < 16; i += 2) {
        n += (size_t)snprintf(text + n, KCONN_PEER_TEXT - n, "%s%x", i ? ":" : "",
                              (unsigned)ip[i] << 8 | ip[i + 1]);
    }
}

static void mark_due(struct kbroker *b, struct kconn *c)
{
    if (!c->due) {
        c->due = true;
        TAILQ_INSERT_TAIL(&b->conns.due, c, due_link);
    }
}

// The requests that hold the memory may wait for others, as producers do for the fetches of
// followers. So a connection without requests is still read, and a request that has its memory.
static bool lacks_memory(const struct kconns *cs, const struct kconn *c)
{
    return cs->full && c->queued && !c->in.reserved;
}

void kconn_update_pause(struct kbroker *b, struct kconn *c)
{
    bool pause = !b->ready || lacks_memory(&b->conns, c) || c->queued >= QUEUED_MAX ||
                 c->unsent > UNSENT_MAX || c->in.waits || c->throttle.timer.place;
    if (pause != c->paused && !c->closing) {
        c->paused = pause;
        b->env->ops->pause(b->env, c->id, pause);
    }
}

// ---- life

void kconn_on_accept(struct kbroker *b, const struct env_event *ev, uint32_t listener)
{
    struct kconns *cs = &b->conns;
    size_t before = cs->at_cap;
    mem_grow((void **)&cs->at, &cs->at_cap, ev->conn + 1, sizeof(struct kconn *));
    memset(cs->at + before, 0, (cs->at_cap - before) * sizeof(struct kconn *));
    struct kconn *c = mem_zalloc(sizeof(*c));
    *c = (struct kconn){
        .id = ev->conn, .listener = listener, .peer = ev->accept.peer, .heard = ev->now};
    TAILQ_INIT(&c->queue);
    cs->at[c->id] = c;
    cs->n++;
    b->env->ops->watch(b->env, c->id, true, 0);
    if ((int64_t)cs->n > b->set->connections_max || b->stopping) {
        log_some(&b->env->log, LOG_WARN, LOG_ONE, 0,
                 "closed a new connection: there are max.connections=%lld already",
                 (long long)b->set->connections_max);
        kconn_close(b, c);
        return;
    }
    if (ev->accept.name.p) {
        kauth_on_certificate(b, c, ev->accept.name);
    }
    kconn_update_pause(b, c);
}

static void release(struct kbroker *b, struct kconn *c, struct krequest *r)
{
    TAILQ_REMOVE(&c->queue, r, link);
    c->queued--;
    c->held -= r->frame.n;
    b->conns.held -= r->frame.n;
}

// A request that a handler works on stays with it, without a connection, until it is answered.
static void drop_requests(struct kbroker *b, struct kconn *c)
{
    struct krequest *r;
    while ((r = TAILQ_FIRST(&c->queue))) {
        release(b, c, r);
        r->conn = NULL;
        if (r->state != KREQUEST_BEGUN) {
            krequest_free(b, &r);
        } else if (r->fetch) {
            kfetch_drop(b, r);
        } else if (r->group) {
            kgroups_on_gone(b, r);
        }
    }
    c->begun = 0;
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
    while (unsent == 0 && c->files_n) {
        kreads_close(&b->store.reads, &c->files[--c->files_n]);
    }
}

void kconn_on_closed(struct kbroker *b, uint32_t id)
{
    struct kconn *c = kconn_at(b, id);
    c->closing = true; // env knows it no longer
    drop_requests(b, c);
    if (c->due) {
        TAILQ_REMOVE(&b->conns.due, c, due_link);
    }
    b->conns.at[id] = NULL;
    b->conns.n--;
    kintake_drop(b, c);
    buf_fini(&c->out);
    kauth_on_closed(b, c);
    kthrottle_drop(b, c);
    ksessions_drop(b, c);
    set_unsent(b, c, 0);
    mem_free(c->files);
    mem_free(c);
}

// ---- requests and answers

void kconn_on_request(struct kbroker *b, struct kconn *c, struct krequest *r)
{
    r->conn = c;
    r->came = b->env->now;
    TAILQ_INSERT_TAIL(&c->queue, r, link);
    c->queued++;
    c->held += r->frame.n;
    b->conns.held += r->frame.n;
    mark_due(b, c);
}

static bool may_begin(const struct kconn *c, const struct krequest *r)
{
    if (c->unsent > UNSENT_MAX || c->closing || c->throttle.timer.place || c->auth.checking) {
        return false;
    }
    const struct krequest *before = TAILQ_PREV(r, krequests, link);
    return c->begun == 0 ||
           (r->head.key == KAPI_produce && before->head.key == KAPI_produce && !before->holds_next);
}

static void send_out(struct kbroker *b, struct kconn *c, struct buf *out)
{
    if (out->n) {
        set_unsent(b, c, b->env->ops->send(b->env, c->id, out));
    }
}

static void put_files(struct kbroker *b, struct kconn *c, struct krequest *r)
{
    size_t from = 0;
    mem_grow((void **)&c->files, &c->files_cap, c->files_n + (size_t)r->files_n, sizeof(*c->files));
    for (int32_t i = 0; i < r->files_n; i++) {
        const struct krequest_file *f = &r->files[i];
        const struct plog_range range = f->range;
        buf_put(&c->out, r->out.p + from, f->at - from);
        from = f->at;
        c->files[c->files_n++] = range;
        set_unsent(b, c,
                   b->env->ops->send_file(b->env, c->id, &c->out, range.fd, range.at, range.n));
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

// Sends the answers at the head of the queue.
static void flush(struct kbroker *b, struct kconn *c)
{
    struct krequest *r;
    while ((r = TAILQ_FIRST(&c->queue)) && r->state == KREQUEST_ANSWERED) {
        release(b, c, r);
        if (!c->closing && r->files_n) {
            put_files(b, c, r);
        } else if (!c->closing) {
            put_out(b, c, &r->out);
        }
        krequest_free(b, &r);
    }
}

void kconn_on_answer(struct kbroker *b, struct kconn *c, struct krequest *r)
{
    (void)r;
    must(c->begun > 0);
    c->begun--;
    mark_due(b, c);
}

// Only a quota wants to know how long a handler takes.
static void serve(struct kbroker *b, struct krequest *r)
{
    if (!kaccess_begin(b, r)) {
        return;
    }
    if (!b->throttle.quotas_n[KQUOTA_REQUESTS]) {
        r->route->serve(b, r);
        return;
    }
    struct mono begin = b->env->ops->clock(b->env);
    r->route->serve(b, r);
    kthrottle_on_work(b, r, (double)(b->env->ops->clock(b->env).ns - begin.ns) / 1e6);
}

static void run(struct kbroker *b, struct kconn *c)
{
    struct krequest *r;
    flush(b, c);
    TAILQ_FOREACH (r, &c->queue, link) {
        if (r->state != KREQUEST_QUEUED) {
            continue;
        }
        if (!may_begin(c, r)) {
            break;
        }
        if (!kauth_allows(b, c, r)) {
            send_out(b, c, &c->out); // answers to what came before it
            kconn_close(b, c);
            break;
        }
        r->state = KREQUEST_BEGUN;
        c->begun++;
        serve(b, r); // it stays in the queue, even if it is answered at once
    }
    flush(b, c);
    send_out(b, c, &c->out);
    if (c->auth.state == KAUTH_OVER && !c->begun) {
        kconn_close(b, c); // after the answer that says so
    }
    kconn_update_pause(b, c);
}

void kconns_run(struct kbroker *b)
{
    struct kconns *cs = &b->conns;
    struct kconn *c;
    while (b->ready && (c = TAILQ_FIRST(&cs->due))) {
        TAILQ_REMOVE(&cs->due, c, due_link);
        c->due = false;
        run(b, c);
    }
    bool full = cs->held > HELD_MAX;
    if (full != cs->full) {
        cs->full = full;
        kintake_serve_waiting(b);
        kconns_resume(b);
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

void kconns_close_idle(struct kbroker *b)
{
    for (size_t i = 0; i < b->conns.at_cap; i++) {
        struct kconn *c = b->conns.at[i];
        if (c && !c->queued && !c->unsent &&
            mono_diff_ms(b->env->now, c->heard) >= b->set->idle_ms) {
            kconn_close(b, c);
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
