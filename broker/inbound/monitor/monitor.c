// SPDX-License-Identifier: Apache-2.0
#include "broker/inbound/monitor/monitor.h"

#include "base/mem.h"
#include "broker/inbound/net/listen.h"
#include "http/http.h"

enum { TICK_MS = 100, PAUSE_MS = 1, IDLE_MS = 60000, BODY_MAX = 1024 };

static void answer(struct kmonitor *m, uint32_t conn, int status, const struct buf *body)
{
    struct http_answer a = {.status = status,
                            .type = "text/plain; version=0.0.4; charset=utf-8",
                            .body = buf_slice(body)};
    http_answer(m->http, conn, &a);
}

static void write_part(struct kmonitor *m)
{
    if (!m->write_metrics(m->owner, &(struct prom){.b = &m->page})) {
        kloop_after(m->loop, &m->next_part, PAUSE_MS);
        return;
    }
    for (size_t i = 0; i < m->readers_n; i++) {
        answer(m, m->readers[i], 200, &m->page);
    }
    m->readers_n = 0;
    buf_fini(&m->page);
}

static void add_reader(struct kmonitor *m, uint32_t conn)
{
    mem_grow((void **)&m->readers, &m->readers_cap, m->readers_n + 1, sizeof(*m->readers));
    m->readers[m->readers_n++] = conn;
    if (!m->next_part.place) {
        write_part(m);
    }
}

static void forget_reader(struct kmonitor *m, uint32_t conn)
{
    for (size_t i = 0; i < m->readers_n; i++) {
        if (m->readers[i] == conn) {
            m->readers[i] = m->readers[--m->readers_n];
        }
    }
}

static void answer_health(struct kmonitor *m, uint32_t conn, const char *why)
{
    struct buf body = {0};
    buf_fmt(&body, "%s\n", why ? why : "ok");
    answer(m, conn, why ? 500 : 200, &body);
    buf_fini(&body);
}

static void respond(struct kmonitor *m, const struct http_request *r)
{
    if (r->method != HTTP_GET) {
        http_refuse(m->http, r->conn, 405, "only GET");
    } else if (slice_eq_str(r->path, "/livez")) {
        answer_health(m, r->conn, NULL);
    } else if (slice_eq_str(r->path, "/readyz")) {
        answer_health(m, r->conn, m->why_not_ready(m->owner));
    } else if (slice_eq_str(r->path, "/metrics")) {
        add_reader(m, r->conn);
    } else {
        http_refuse(m->http, r->conn, 404, "there are /metrics, /livez and /readyz");
    }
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
    if (ev->type == ENV_CLOSED) {
        forget_reader(m, ev->conn);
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

static void on_next_part(void *monitor)
{
    write_part(monitor);
    serve_requests(monitor);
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
    ktimer_init(&m->next_part, on_next_part, m);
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
    buf_fini(&m->page);
    mem_free(m->readers);
    if (m->http) {
        http_free(&m->http);
    }
}
