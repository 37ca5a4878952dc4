// SPDX-License-Identifier: Apache-2.0
#include "broker/server/metrics.h"

#include "base/mem.h"
#include "broker/server/server.h"

enum { TICK_MS = 100, IDLE_MS = 60000, BODY_MAX = 1024 };

// ---- counting

static struct krequest_metrics *metrics_of(struct kbroker *b, const struct krequest *r)
{
    struct krequest_metrics **m = &b->metrics.requests[r->route - kroute_at(0)];
    if (!*m) {
        *m = mem_zalloc(sizeof(**m));
    }
    return *m;
}

void kmetrics_on_answered(struct kbroker *b, const struct krequest *r)
{
    if (b->metrics.http) {
        histogram_add(&metrics_of(b, r)->times, (b->env->now.ns - r->came.ns) / 1000);
    }
}

static void count_errors(struct krequest_metrics *m, const struct kmsg_struct *type,
                         int16_t version, const uint8_t *msg)
{
    for (const struct kmsg_field *f = type->fields(); f->name; f++) {
        if (version < f->from || version > f->to) {
            continue;
        }
        if (f->kind == KMSG_I16 && strstr(f->name, "error_code")) {
            int16_t error;
            memcpy(&error, msg + f->at, sizeof(error));
            m->errors[error > 0 && error < KMETRICS_ERRORS ? error : 0] += error != KERR_NONE;
        } else if (f->kind == KMSG_STRUCT && f->many) {
            const uint8_t *items;
            int32_t n;
            memcpy(&items, msg + f->at, sizeof(items));
            memcpy(&n, msg + f->at + sizeof(items), sizeof(n));
            for (int32_t i = 0; i < n; i++) {
                count_errors(m, f->type, version, items + (size_t)i * f->type->size);
            }
        }
    }
}

void kmetrics_on_response(struct kbroker *b, const struct krequest *r, const void *response)
{
    if (b->metrics.http) {
        struct kmsg_form form = kapi_response_form(r->api, r->too_new ? 0 : r->head.version);
        count_errors(metrics_of(b, r), form.type, form.version, response);
    }
}

void kmetrics_on_session(struct kbroker *b, enum kcluster_session state)
{
    struct kmetrics *m = &b->metrics;
    m->disconnects += !m->disconnected && state != KCLUSTER_CONNECTED;
    m->expirations += state == KCLUSTER_EXPIRED;
    m->disconnected = state != KCLUSTER_CONNECTED;
}

static void count(struct kbroker *b, struct ktopic *t, int what, int64_t n)
{
    b->metrics.traffic[what] += n;
    if (t) {
        t->traffic[what] += n;
    }
}

void kmetrics_on_appended(struct kbroker *b, struct ktopic *t, int64_t messages, size_t bytes)
{
    count(b, t, KTRAFFIC_MESSAGES_IN, messages);
    count(b, t, KTRAFFIC_BYTES_IN, (int64_t)bytes);
}

void kmetrics_on_fetched(struct kbroker *b, struct ktopic *t, size_t bytes)
{
    count(b, t, KTRAFFIC_BYTES_OUT, (int64_t)bytes);
}

// ---- HTTP

// NULL: it is ready.
static const char *why_not_ready(const struct kbroker *b)
{
    if (!b->ready) {
        return "the cluster has not accepted this broker yet";
    }
    for (size_t i = 0; i < b->store.dirs_n; i++) {
        if (!b->store.dirs_failed[i] && !b->store.dirs_full[i]) {
            return NULL;
        }
    }
    return b->store.space.full_n ? "the disk is full" : "the disk has failed";
}

static void answer(struct kbroker *b, const struct http_request *r)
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

static void answer_requests(struct kbroker *b)
{
    for (struct http_request r; http_next(b->metrics.http, &r);) {
        answer(b, &r);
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
    answer_requests(b);
    return true;
}

// ---- life

static void on_timer(void *owner)
{
    struct kbroker *b = owner;
    http_on_tick(b->metrics.http);
    answer_requests(b);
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
    while (kroute_at(m->requests_n)) {
        m->requests_n++;
    }
    m->requests = mem_zalloc(m->requests_n * sizeof(struct krequest_metrics *));
    enum err e = kbroker_resolve(b, l, &at);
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
    for (size_t i = 0; i < m->requests_n; i++) {
        mem_free(m->requests[i]);
    }
    mem_free(m->requests);
}
