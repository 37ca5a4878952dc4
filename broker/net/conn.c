// SPDX-License-Identifier: Apache-2.0
#include "broker/net/conn.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/hash.h"
#include "base/log_rate.h"
#include "base/mem.h"
#include "broker/metadata/metadata.h"
#include "broker/net/net.h"
#include "broker/net/split.h"
#include "broker/store/store.h"

enum { GATHER_MAX = 64 * 1024 }; // shorter answers are sent together

enum { IDLE_CHECK_MS = 10000 };

static void close_idle(void *owner)
{
    struct knet *net = owner;
    for (size_t i = 0; i < net->at_cap && net->set->idle_ms >= 0; i++) {
        struct kconn *c = net->at[i];
        if (c && !c->queued && !c->unsent &&
            mono_diff_ms(net->env->now, c->heard) >= net->set->idle_ms) {
            kconn_close(net, c);
        }
    }
    kloop_after(net->loop, &net->idle_timer, IDLE_CHECK_MS);
}

void knet_init(struct knet *net, const struct kroute *routes, size_t routes_n)
{
    ktimer_init(&net->idle_timer, close_idle, net);
    kloop_after(net->loop, &net->idle_timer, IDLE_CHECK_MS);
    net->routes = routes;
    net->routes_n = routes_n;
    net->metrics =
        net->set->metrics.name ? mem_zalloc(routes_n * sizeof(struct krequest_metrics *)) : NULL;
    TAILQ_INIT(&net->due);
    TAILQ_INIT(&net->greedy);
    kreceiver_init(&net->receiver);
    kadmission_init(net);
    kquotas_init(&net->quotas, net->env->seed);
}

void knet_fini(struct knet *net)
{
    kquotas_fini(&net->quotas);
    kreceiver_fini(&net->receiver);
    kadmission_fini(&net->admission);
    for (size_t i = 0; net->metrics && i < net->routes_n; i++) {
        mem_free(net->metrics[i]);
    }
    mem_free(net->metrics);
    mem_free(net->at);
}

struct kconn *kconn_at(struct knet *net, uint32_t id)
{
    must(id < net->at_cap && net->at[id]);
    return net->at[id];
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

static void mark_due(struct knet *net, struct kconn *c)
{
    if (!c->due) {
        set_due(c, c->is_greedy ? &net->greedy : &net->due);
    }
}

// The requests that hold the memory may wait for others, as producers do for the fetches of
// followers. So a connection without requests is still read.
static bool lacks_memory(const struct knet *net, const struct kconn *c)
{
    size_t max = klogin_is_complete(net, c) ? KLIMIT_CONN_REQUEST_BYTES : KBUDGET_SMALL;
    return c->queued && (net->loop->budget.requests_full || (c->held > max && c->next));
}

static void set_paused(struct knet *net, struct kconn *c, bool pause)
{
    if (pause != c->paused && !c->closing) {
        c->paused = pause;
        net->env->ops->pause(net->env, c->id, pause);
    }
}

void kconn_update_pause(struct knet *net, struct kconn *c)
{
    set_paused(net, c,
               !net->meta->ready || lacks_memory(net, c) || c->queued >= KLIMIT_CONN_REQUESTS ||
                   c->unsent > KLIMIT_CONN_UNSENT_BYTES || c->in.waits || c->throttle.timer.place);
}

// ---- life

void kconn_on_accept(struct knet *net, const struct env_event *ev, uint32_t listener)
{
    size_t before = net->at_cap;
    mem_grow((void **)&net->at, &net->at_cap, ev->conn + 1, sizeof(struct kconn *));
    memset(net->at + before, 0, (net->at_cap - before) * sizeof(struct kconn *));
    struct kconn *c = mem_zalloc(sizeof(*c));
    *c = (struct kconn){.net = net,
                        .id = ev->conn,
                        .listener = listener,
                        .serial = ++net->serials,
                        .peer = ev->accept.peer,
                        .heard = ev->now};
    kaddress_fmt(&c->peer, c->ip);
    TAILQ_INIT(&c->queue);
    net->at[c->id] = c;
    net->loop->files.connections++;
    net->env->ops->watch(net->env, c->id, true, 0);
    if (kloop_is_stopping(net->loop) || !kadmission_admit(net, c)) {
        kconn_close(net, c);
        return;
    }
    if (ev->accept.name.p) {
        klogin_on_certificate(net, c, ev->accept.name);
    }
    kconn_update_pause(net, c);
}

static void release(struct kconn *c, struct krequest *r)
{
    TAILQ_REMOVE(&c->queue, r, link);
    c->queued--;
    c->held -= r->held;
}

// A request that a handler works on stays with it, without a connection, until it is answered.
static void drop_requests(struct knet *net, struct kconn *c, bool keeps_produce)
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
            krequest_free(net, &r);
        } else if (r->cancel) {
            r->cancel(r);
        }
    }
}

void kconn_close(struct knet *net, struct kconn *c)
{
    if (!c->closing) {
        c->closing = true;
        net->env->ops->close(net->env, c->id);
        kreceiver_drop(net, c);
    }
}

// Files stay open until everything is sent.
static void set_unsent(struct knet *net, struct kconn *c, size_t unsent)
{
    c->unsent = unsent;
    if (unsent == 0) {
        kmemory_on_sent(net, c, 0);
    }
    while (unsent == 0 && c->files_n) {
        kreads_close(&net->store->reads, &c->files[--c->files_n]);
    }
}

static void free_conn(struct knet *net, struct kconn *c)
{
    drop_requests(net, c, false);
    set_due(c, NULL);
    net->loop->files.connections--;
    buf_fini(&c->out);
    klogin_fini(&c->login);
    kquotas_drop(net, c);
    mem_free(c->files);
    mem_free(c);
}

void kconn_on_closed(struct knet *net, uint32_t id)
{
    struct kconn *c = kconn_at(net, id);
    bool by_client = !c->closing;
    c->closing = c->is_gone = true;
    net->at[id] = NULL;
    drop_requests(net, c, by_client && net->meta->ready && klogin_is_complete(net, c));
    kreceiver_drop(net, c);
    klogin_on_closed(net, c);
    kadmission_on_closed(net, c);
    if (c->on_close) {
        c->on_close(net->handlers, c);
    }
    set_unsent(net, c, 0);
    if (c->next) {
        mark_due(net, c);
    } else {
        free_conn(net, c);
    }
}

// ---- requests and answers

void kconn_on_request(struct knet *net, struct kconn *c, struct krequest *r)
{
    r->conn = c;
    r->came = net->env->now;
    TAILQ_INSERT_TAIL(&c->queue, r, link);
    c->queued++;
    c->next = c->next ? c->next : r;
    kmemory_hold(net, r, sizeof(*r) + r->frame.n);
    mark_due(net, c);
}

static bool may_begin(const struct kconn *c, const struct krequest *r)
{
    if (!c->is_gone && (c->unsent > KLIMIT_CONN_UNSENT_BYTES || c->closing ||
                        c->throttle.timer.place || c->login.checking)) {
        return false;
    }
    const struct krequest *before = TAILQ_PREV(r, krequests, link);
    return c->begun == 0 ||
           (r->head.key == KAPI_produce && before->head.key == KAPI_produce && !before->holds_next);
}

static void send_out(struct knet *net, struct kconn *c, struct buf *out)
{
    size_t n = out->n;
    if (n && !c->closing) {
        set_unsent(net, c, net->env->ops->send(net->env, c->id, out));
        kmemory_on_sent(net, c, n);
    }
}

bool kconn_sends_files(const struct knet *net, const struct kconn *c)
{
    return !net->set->listeners[c->listener].tls.is_on;
}

static void put_files(struct knet *net, struct kconn *c, struct krequest *r)
{
    size_t from = 0;
    mem_grow((void **)&c->files, &c->files_cap, c->files_n + (size_t)r->files_n, sizeof(*c->files));
    for (int32_t i = 0; i < r->files_n; i++) {
        const struct plog_range range = r->files[i];
        buf_put(&c->out, r->out.p + from, r->gaps[i] - from);
        from = r->gaps[i];
        c->files[c->files_n++] = range;
        size_t in_memory = c->out.n + (kconn_sends_files(net, c) ? 0 : range.n);
        set_unsent(net, c,
                   net->env->ops->send_file(net->env, c->id, &c->out, range.fd, range.at, range.n));
        kmemory_on_sent(net, c, in_memory);
    }
    buf_put(&c->out, r->out.p + from, r->out.n - from);
    r->files_n = 0;
}

static void put_out(struct knet *net, struct kconn *c, struct buf *out)
{
    if (out->n < GATHER_MAX) {
        buf_put(&c->out, out->p, out->n);
        return;
    }
    send_out(net, c, &c->out);
    send_out(net, c, out);
}

static void put_split(struct knet *net, struct kconn *c, struct krequest *r)
{
    buf_put(&c->out, r->out.p, r->split->at);
    put_out(net, c, &r->split->elements);
    buf_put(&c->out, r->out.p + r->split->at, r->out.n - r->split->at);
}

// Sends the answers at the head of the queue.
static void flush(struct knet *net, struct kconn *c)
{
    struct krequest *r;
    while ((r = TAILQ_FIRST(&c->queue)) && r->state == KREQUEST_DONE) {
        release(c, r);
        if (!c->closing && r->files_n) {
            put_files(net, c, r);
        } else if (!c->closing && r->split) {
            put_split(net, c, r);
        } else if (!c->closing) {
            put_out(net, c, &r->out);
        }
        krequest_free(net, &r);
        if (c->out.n >= GATHER_MAX) {
            send_out(net, c, &c->out);
        }
    }
}

void kconn_refuse(struct knet *net, struct kconn *c, const char *fmt, ...)
{
    char why[256];
    va_list ap;
    va_start(ap, fmt);
    vsnprintf(why, sizeof(why), fmt, ap);
    va_end(ap);
    if (!c->closing) {
        log_some(&net->env->log, LOG_WARN, LOG_MANY, hash_bytes(0, slice_str(c->ip)),
                 "closed the connection of %s: %s", c->ip, why);
        send_out(net, c, &c->out);
        kconn_close(net, c);
    }
}

void kconn_on_response(struct knet *net, struct kconn *c)
{
    must(c->begun > 0);
    c->begun--;
    mark_due(net, c);
}

void kconn_on_part(struct knet *net, struct kconn *c, struct krequest *r)
{
    r->state = KREQUEST_QUEUED;
    c->next = r;
    kconn_on_response(net, c);
}

// ---- turns

// Serves the next request, which stays in the queue even if it is answered at once. Returns the
// time when its handler has returned.
static struct mono serve(struct knet *net, struct kconn *c, struct mono now)
{
    struct krequest *r = c->next;
    c->next = TAILQ_NEXT(r, link);
    r->state = KREQUEST_BEGUN;
    c->begun++;
    krequest_serve(net, r);
    struct mono end = net->env->ops->clock(net->env);
    kquotas_on_work(net, r, (double)(end.ns - now.ns) / 1e6);
    return end;
}

// Gives a connection its share of the turn. Returns the time at its end.
static struct mono run(struct knet *net, struct kconn *c, struct mono now)
{
    int64_t end_ns = now.ns + (int64_t)KLIMIT_CONN_TURN_US * 1000;
    flush(net, c);
    while (c->next && may_begin(c, c->next) && now.ns < end_ns) {
        if (klogin_allows(net, c, c->next)) {
            now = serve(net, c, now);
            flush(net, c);
        } else {
            send_out(net, c, &c->out); // answers to what came before it
            kconn_close(net, c);
            c->next = NULL;
        }
    }
    send_out(net, c, &c->out);
    if (c->login.state == KLOGIN_FAILED && !c->begun) {
        kconn_close(net, c); // after the answer that says so
    }
    now = net->env->ops->clock(net->env);
    c->is_greedy = now.ns >= end_ns;
    set_due(c, c->next && may_begin(c, c->next) ? &net->greedy : NULL);
    kconn_update_pause(net, c);
    if (c->is_gone && !c->due) {
        free_conn(net, c);
    }
    return now;
}

// One greedy connection gets in line with the others in each turn, so that none starves.
static void begin_turn(struct knet *net, struct mono now)
{
    net->turn_of = net->env->now;
    net->turn_end.ns = now.ns + (int64_t)KLIMIT_TURN_US * 1000;
    if (!TAILQ_EMPTY(&net->greedy)) {
        set_due(TAILQ_FIRST(&net->greedy), &net->due);
    }
}

// A connection is not read while its requests wait for a turn. Otherwise its queue could grow, or
// its end could overtake requests that need no response.
static void pause_waiting(struct knet *net, const struct kconn_list *list)
{
    struct kconn *c;
    TAILQ_FOREACH (c, list, due_link) {
        set_paused(net, c, c->paused || c->next);
    }
}

static struct kconn *next_due(const struct knet *net)
{
    return TAILQ_EMPTY(&net->due) ? TAILQ_FIRST(&net->greedy) : TAILQ_FIRST(&net->due);
}

void knet_run(struct knet *net)
{
    if (net->meta->ready && next_due(net)) {
        struct mono now = net->env->ops->clock(net->env);
        if (net->turn_of.ns != net->env->now.ns) {
            begin_turn(net, now);
        }
        while (next_due(net) && now.ns < net->turn_end.ns) {
            now = run(net, next_due(net), now);
        }
    }
    kmemory_check(net);
    if (net->meta->ready && next_due(net)) {
        pause_waiting(net, &net->due);
        pause_waiting(net, &net->greedy);
        kloop_at(net->loop, &net->next_turn, net->env->now);
    }
}

// ---- all of them

void kconn_on_waited(struct knet *net, struct kconn *c)
{
    kconn_update_pause(net, c);
    mark_due(net, c);
}

void kconn_on_drained(struct knet *net, uint32_t id)
{
    struct kconn *c = kconn_at(net, id);
    set_unsent(net, c, 0);
    mark_due(net, c);
}

void knet_resume(struct knet *net)
{
    for (size_t i = 0; i < net->at_cap; i++) {
        if (net->at[i]) {
            kconn_update_pause(net, net->at[i]);
        }
    }
}

void knet_close_all(struct knet *net)
{
    for (size_t i = 0; i < net->at_cap; i++) {
        if (net->at[i]) {
            kconn_close(net, net->at[i]);
        }
    }
}

void knet_on_metadata(struct knet *net, const struct kmetadata_delta *d)
{
    kquotas_on_entity(net, d->removed_entity, false);
    kquotas_on_entity(net, d->entity, true);
    if (d->settings) {
        kadmission_configure(net);
    }
    if (d->became_ready) {
        knet_resume(net);
    }
}
