// SPDX-License-Identifier: Apache-2.0
#include "broker/server/metrics.h"

#include "base/mem.h"
#include "broker/server/parts.h"

enum { TICK_MS = 100, IDLE_MS = 60000, BODY_MAX = 1024 };

// ---- counting

void kmetrics_on_session(struct kbroker *b, enum kcluster_session state)
{
    struct kmetrics *m = &b->metrics;
    m->disconnects += !m->disconnected && state != KCLUSTER_CONNECTED;
    m->expirations += state == KCLUSTER_EXPIRED;
    m->disconnected = state != KCLUSTER_CONNECTED;
}

// ---- HTTP

// NULL: the broker is ready.
static const char *why_not_ready(const struct kbroker *b)
{
    if (!b->meta.ready) {
        return "the cluster has not accepted this broker yet";
    }
    for (size_t i = 0; i < b->store.dirs_n; i++) {
        if (!b->store.dirs_failed[i] && !b->store.dirs_full[i]) {
            return NULL;
        }
    }
    return b->store.space.full_n ? "the disk is full" : "the disk has failed";
}

static void respond(struct kbroker *b, const struct http_request *r)
{
    struct buf body = {0};
    struct http_answer a = {.status = 200, .type = "text/plain; version=0.0.4; charset=utf-8"};
    bool health = slice_eq_str(r->path, "/livez") || slice_eq_str(r->path, "/readyz");
    if (r->method != HTTP_GET) {
        http_refuse(b->metrics.http, r->conn, 405, "only GET");
        return;
    }
    if (health) {
        const char *why = slice_eq_str(r->path, "/livez") ? NULL : why_not_ready(b);
        a.status = why ? 500 : 200;
        buf_fmt(&body, "%s\n", why ? why : "ok");
    } else if (slice_eq_str(r->path, "/metrics")) {
        kmetrics_write_page(b, &body);
    } else {
        http_refuse(b->metrics.http, r->conn, 404, "there are /metrics, /livez and /readyz");
        return;
    }
    a.body = buf_slice(&body);
    http_answer(b->metrics.http, r->conn, &a);
    buf_fini(&body);
}

static void serve_requests(struct kbroker *b)
{
    for (struct http_request r; http_next(b->metrics.http, &r);) {
        respond(b, &r);
    }
}

bool kmetrics_on_event(struct kbroker *b, const struct env_event *ev)
{
    struct http *h = b->metrics.http;
    bool of_conn = ev->type == ENV_DATA || ev->type == ENV_DRAINED || ev->type == ENV_CLOSED;
    if (!h || !(ev->type == ENV_ACCEPT ? http_listens(h, ev->accept.listener)
                                       : of_conn && http_has(h, ev->conn))) {
        return false;
    }
    http_on_env(h, ev);
    serve_requests(b);
    return true;
}

// ---- life

static void on_timer(void *owner)
{
    struct kbroker *b = owner;
    http_on_tick(b->metrics.http);
    serve_requests(b);
    kloop_after(&b->loop, &b->metrics.timer, TICK_MS);
}

void kmetrics_open(struct kbroker *b)
{
    struct kmetrics *m = &b->metrics;
    const struct klistener *l = &b->set->metrics;
    struct net_addr at, bound;
    if (!l->name) {
        return;
    }
    m->http = http_new(b->env, IDLE_MS, BODY_MAX);
    enum err e = klistener_resolve(b->env, l, &at);
    e = e ? e : http_listen(m->http, &at, ENV_PLAIN, 0, &bound);
    if (e) {
        log_warn(&b->env->log, "metrics.listener: there are no metrics at http://%s:%u: %s",
                 l->host, l->port, err_text(e));
        return;
    }
    ktimer_init(&m->timer, on_timer, b);
    kloop_after(&b->loop, &m->timer, TICK_MS);
}

void kmetrics_close(struct kbroker *b)
{
    if (b->metrics.http) {
        http_close(b->metrics.http);
    }
}

bool kmetrics_are_closed(const struct kbroker *b)
{
    return !b->metrics.http || http_count(b->metrics.http) == 0;
}

void kmetrics_fini(struct kbroker *b)
{
    struct kmetrics *m = &b->metrics;
    if (m->http) {
        http_free(&m->http);
    }
}
