// SPDX-License-Identifier: Apache-2.0
#include "broker/inbound/monitor/monitor.h"

#include "broker/inbound/net/listen.h"
#include "http/http.h"

enum { TICK_MS = 100, IDLE_MS = 60000, BODY_MAX = 1024 };

static void respond(struct kmonitor *m, const struct http_request *r)
{
    struct buf body = {0};
    struct http_answer a = {.status = 200, .type = "text/plain; version=0.0.4; charset=utf-8"};
    bool health = slice_eq_str(r->path, "/livez") || slice_eq_str(r->path, "/readyz");
    if (r->method != HTTP_GET) {
        http_refuse(m->http, r->conn, 405, "only GET");
        return;
    }
    if (health) {
        const char *why = slice_eq_str(r->path, "/livez") ? NULL : m->why_not_ready(m->owner);
        a.status = why ? 500 : 200;
        buf_fmt(&body, "%s\n", why ? why : "ok");
    } else if (slice_eq_str(r->path, "/metrics")) {
        m->write_metrics(m->owner, &(struct prom){.b = &body});
    } else {
        http_refuse(m->http, r->conn, 404, "there are /metrics, /livez and /readyz");
        return;
    }
    a.body = buf_slice(&body);
    http_answer(m->http, r->conn, &a);
    buf_fini(&body);
}

static void serve_requests(struct kmonitor *m)
{
    for (struct http_request r; http_next(m->http, &r);) {
        respond(m, &r);
    }
}

bool kmonitor_on_event(struct kmonitor *m, const struct env_event *ev)
{
    struct http *h = m->http;
    bool of_conn = ev->type == ENV_DATA || ev->type == ENV_DRAINED || ev->type == ENV_CLOSED;
    if (!h || !(ev->type == ENV_ACCEPT ? http_listens(h, ev->accept.listener)
                                       : of_conn && http_has(h, ev->conn))) {
        return false;
    }
    http_on_env(h, ev);
    serve_requests(m);
    return true;
}

// ---- life

static void on_timer(void *monitor)
{
    struct kmonitor *m = monitor;
    http_on_tick(m->http);
    serve_requests(m);
    kloop_after(m->loop, &m->timer, TICK_MS);
}

void kmonitor_open(struct kmonitor *m, const struct ksettings *set)
{
    struct env *env = m->loop->env;
    const struct klistener *l = &set->metrics;
    struct net_addr at, bound;
    if (!l->name) {
        return;
    }
    m->http = http_new(env, IDLE_MS, BODY_MAX);
    enum err e = klistener_resolve(env, l, &at);
    e = e ? e : http_listen(m->http, &at, ENV_PLAIN, 0, &bound);
    if (e) {
        log_warn(&env->log, "metrics.listener: there are no metrics at http://%s:%u: %s", l->host,
                 l->port, err_text(e));
        http_free(&m->http);
        return;
    }
    ktimer_init(&m->timer, on_timer, m);
    kloop_after(m->loop, &m->timer, TICK_MS);
}

void kmonitor_close(struct kmonitor *m)
{
    if (m->http) {
        http_close(m->http);
    }
}

bool kmonitor_is_closed(const struct kmonitor *m)
{
    return !m->http || http_count(m->http) == 0;
}

void kmonitor_fini(struct kmonitor *m)
{
    if (m->http) {
        http_free(&m->http);
    }
}
