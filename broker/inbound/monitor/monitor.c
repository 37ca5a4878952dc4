// SPDX-License-Identifier: Apache-2.0
#include "broker/inbound/monitor/monitor.h"

#include "base/mem.h"
#include "broker/inbound/monitor/node_metrics.h"
#include "broker/inbound/net/listen.h"
#include "http/http.h"

enum { TICK_MS = 100, PAUSE_MS = 1, MEASURE_MS = 250, IDLE_MS = 60000, BODY_MAX = 1024 };
enum { SEND_BYTES = 1024 * 1024 }; // to all readers at a time
enum { FREE_BYTES = 8 * SEND_BYTES };
enum { PAGES_MAX = 3 }; // complete ones that slow readers keep in memory

static void answer(struct kmonitor *m, uint32_t conn, int status, struct slice body, uint64_t more)
{
    struct http_answer a = {.status = status,
                            .type = "text/plain; version=0.0.4; charset=utf-8",
                            .body = body,
                            .more = more};
    http_answer(m->http, conn, &a);
}

// ---- sending a page

static void free_pages(struct kmonitor *m, size_t bytes_max)
{
    for (size_t bytes = 0; m->unused && bytes < bytes_max;) {
        struct kmonitor_page *page = m->unused;
        if (page->n) {
            bytes += page->parts[--page->n].n;
            buf_fini(&page->parts[page->n]);
        } else {
            m->unused = page->next;
            mem_free(page->parts);
            mem_free(page);
        }
    }
}

static void on_next_free(void *monitor)
{
    struct kmonitor *m = monitor;
    free_pages(m, FREE_BYTES);
    if (m->unused) {
        kloop_after(m->loop, &m->next_free, PAUSE_MS);
    }
}

static void release(struct kmonitor *m, struct kmonitor_page **pagep)
{
    struct kmonitor_page *page = *pagep;
    if (page && --page->users == 0) {
        page->next = m->unused;
        m->unused = page;
    }
    *pagep = NULL;
}

static void drop_reader(struct kmonitor *m, size_t i)
{
    release(m, &m->readers[i].page);
    memmove(&m->readers[i], &m->readers[i + 1], (--m->readers_n - i) * sizeof(*m->readers));
}

static void send_parts(struct kmonitor *m)
{
    size_t bytes = 0;
    for (size_t i = 0; i < m->readers_n && m->readers[i].page != m->page;) {
        struct kmonitor_reader *r = &m->readers[i];
        if (r->next == r->page->n) {
            drop_reader(m, i);
        } else if (!http_wants_more(m->http, r->conn)) {
            i++;
        } else if (bytes >= SEND_BYTES) {
            kloop_after(m->loop, &m->next_send, PAUSE_MS);
            return;
        } else {
            bytes += r->page->parts[r->next].n;
            http_put(m->http, r->conn, buf_slice(&r->page->parts[r->next++]));
        }
    }
}

static size_t count_pages(const struct kmonitor *m)
{
    size_t n = 0;
    for (size_t i = 0; i < m->readers_n; i++) {
        n += !i || m->readers[i].page != m->readers[i - 1].page;
    }
    return n;
}

static void end_page(struct kmonitor *m)
{
    for (size_t i = 0; i < m->readers_n; i++) {
        if (m->readers[i].page == m->page) {
            answer(m, m->readers[i].conn, 200, SLICE_NULL, m->page->bytes);
        }
    }
    release(m, &m->page);
    m->state = KMONITOR_IDLE;
    while (count_pages(m) > PAGES_MAX) {
        http_break(m->http, m->readers[0].conn);
        drop_reader(m, 0);
    }
    send_parts(m);
}

// ---- writing a page

static void write_part(struct kmonitor *m)
{
    struct kmonitor_page *page = m->page;
    struct buf part = {0};
    struct prom to = {.b = &part};
    if (m->state == KMONITOR_MEASURING && m->has_usage) {
        knode_put_process(&to, &m->usage);
    }
    m->state = KMONITOR_WRITING;
    bool is_last = m->write_metrics(m->owner, &to);
    if (part.n) {
        mem_grow((void **)&page->parts, &page->cap, page->n + 1, sizeof(*page->parts));
        page->parts[page->n++] = (struct buf){mem_realloc(part.p, part.n), part.n, part.n};
        page->bytes += part.n;
    }
    if (is_last) {
        kloop_cancel(m->loop, &m->next_part);
        end_page(m);
    } else {
        kloop_after(m->loop, &m->next_part, PAUSE_MS);
    }
}

static void measure(struct env_job *job)
{
    struct kmonitor *m = job->owner;
    if (job->env->ops->usage) {
        m->measured = job->env->ops->usage(job->env);
    }
    if (m->measure) {
        m->measure(m->owner, job->env);
    }
}

// The start follows from two clocks, and would otherwise vary by a millisecond.
static void on_job(struct kmonitor *m)
{
    m->measured.started = m->has_usage ? m->usage.started : m->measured.started;
    m->usage = m->measured;
    m->has_usage = m->loop->env->ops->usage != NULL;
    m->has_job = false;
    if (m->on_measured) {
        m->on_measured(m->owner);
    }
    if (m->state == KMONITOR_MEASURING) {
        write_part(m);
    }
}

static void begin_page(struct kmonitor *m)
{
    struct env *env = m->loop->env;
    m->state = KMONITOR_MEASURING;
    m->page = mem_alloc(sizeof(*m->page));
    *m->page = (struct kmonitor_page){.users = 1};
    kloop_after(m->loop, &m->next_part, m->has_job ? 0 : MEASURE_MS);
    if (!m->has_job) {
        m->has_job = true;
        m->job = (struct env_job){.run = measure, .owner = m};
        env->ops->job(env, ENV_LANE_READ, &m->job);
    }
}

// ---- requests

static void add_reader(struct kmonitor *m, uint32_t conn)
{
    if (m->state == KMONITOR_IDLE) {
        begin_page(m);
    }
    mem_grow((void **)&m->readers, &m->readers_cap, m->readers_n + 1, sizeof(*m->readers));
    m->readers[m->readers_n++] = (struct kmonitor_reader){.conn = conn, .page = m->page};
    m->page->users++;
}

static void forget_reader(struct kmonitor *m, uint32_t conn)
{
    for (size_t i = m->readers_n; i-- > 0;) {
        if (m->readers[i].conn == conn) {
            drop_reader(m, i);
        }
    }
}

static void answer_health(struct kmonitor *m, uint32_t conn, const char *why)
{
    struct buf body = {0};
    buf_fmt(&body, "%s\n", why ? why : "ok");
    answer(m, conn, why ? 500 : 200, buf_slice(&body), 0);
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
    if (ev->type == ENV_JOB_DONE && ev->job == &m->job) {
        on_job(m);
        serve_requests(m);
        return true;
    }
    if (!h || !(ev->type == ENV_ACCEPT ? http_listens(h, ev->accept.listener)
                                       : of_conn && http_has(h, ev->conn))) {
        return false;
    }
    if (ev->type == ENV_CLOSED) {
        forget_reader(m, ev->conn);
    }
    http_on_env(h, ev);
    send_parts(m);
    serve_requests(m);
    return true;
}

// ---- life

static void on_timer(void *monitor)
{
    struct kmonitor *m = monitor;
    http_on_tick(m->http);
    on_next_free(m);
    serve_requests(m);
    kloop_after(m->loop, &m->timer, TICK_MS);
}

static void on_next_part(void *monitor)
{
    write_part(monitor);
    serve_requests(monitor);
}

static void on_next_send(void *monitor)
{
    send_parts(monitor);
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
    ktimer_init(&m->next_free, on_next_free, m);
    ktimer_init(&m->next_send, on_next_send, m);
    ktimer_init(&m->timer, on_timer, m);
    kloop_after(m->loop, &m->timer, TICK_MS);
}

static void drop_pages(struct kmonitor *m)
{
    m->state = KMONITOR_IDLE;
    release(m, &m->page);
    while (m->readers_n) {
        drop_reader(m, m->readers_n - 1);
    }
    free_pages(m, SIZE_MAX);
}

void kmonitor_close(struct kmonitor *m)
{
    if (m->http) {
        http_close(m->http);
        kloop_cancel(m->loop, &m->next_part);
        drop_pages(m);
    }
}

bool kmonitor_is_closed(const struct kmonitor *m)
{
    return !m->http || (http_count(m->http) == 0 && !m->has_job);
}

void kmonitor_fini(struct kmonitor *m)
{
    drop_pages(m);
    mem_free(m->readers);
    if (m->http) {
        http_free(&m->http);
    }
}
