// SPDX-License-Identifier: Apache-2.0
#include "broker/server/metrics.h"

#include <stdio.h>

#include "base/mem.h"
#include "base/prometheus.h"
#include "broker/server/server.h"

enum { TICK_MS = 1000, IDLE_MS = 60000, BODY_MAX = 1024 };

// ---- counting

void kmetrics_on_answered(struct kbroker *b, const struct krequest *r)
{
    struct kmetrics *m = &b->metrics;
    if (!m->http) {
        return;
    }
    struct histogram **h = &m->times[r->route - kroute_at(0)];
    if (!*h) {
        *h = mem_zalloc(sizeof(**h));
    }
    histogram_add(*h, (b->env->now.ns - r->came.ns) / 1000);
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

// ---- the text

// While metrics are written.
struct page {
    struct prom prom;
    struct ktopic **topics;
    size_t topics_n;
    struct buf labels;
};

static void put(struct page *p, const char *name, double v)
{
    buf_put_u8(&p->labels, 0);
    prom_value(&p->prom, name, (const char *)p->labels.p, v);
    buf_clear(&p->labels);
}

static void put_traffic(const struct kbroker *b, struct page *p)
{
    static const char *const names[KTRAFFIC_N] = {
        "kafka_server_brokertopicmetrics_messagesin_total",
        "kafka_server_brokertopicmetrics_bytesin_total",
        "kafka_server_brokertopicmetrics_bytesout_total"};
    for (int what = 0; what < KTRAFFIC_N; what++) {
        prom_counter(&p->prom, names[what], NULL, (double)b->metrics.traffic[what]);
        for (size_t i = 0; i < p->topics_n; i++) {
            prom_put_label(&p->labels, "topic", p->topics[i]->is->name);
            put(p, names[what], (double)p->topics[i]->traffic[what]);
        }
    }
}

static void put_logs(struct page *p)
{
    static const char *const names[] = {"kafka_log_log_size", "kafka_log_log_numlogsegments",
                                        "kafka_log_log_logstartoffset",
                                        "kafka_log_log_logendoffset"};
    for (size_t k = 0; k < sizeof(names) / sizeof(names[0]); k++) {
        (void)prom_family(&p->prom, names[k], "gauge", NULL);
        for (size_t i = 0; i < p->topics_n; i++) {
            const struct ktopic *t = p->topics[i];
            for (int32_t n = 0; n < t->partitions_n; n++) {
                const struct plog_state *is = &t->partitions[n]->is;
                const int64_t values[] = {is->bytes, is->segments, is->start, is->end};
                if (t->partitions[n]->state == KPARTITION_OPEN) {
                    prom_put_label(&p->labels, "topic", t->is->name);
                    buf_fmt(&p->labels, "partition=\"%d\",", n);
                    put(p, names[k], (double)values[k]);
                }
            }
        }
    }
}

static void put_replicas(const struct kbroker *b, struct page *p)
{
    int64_t open = 0, leads = 0, lacking = 0, broken = 0;
    for (size_t i = 0; i < p->topics_n; i++) {
        const struct ktopic *t = p->topics[i];
        for (int32_t n = 0; n < t->partitions_n; n++) {
            const struct kpartition *of = t->partitions[n];
            const struct kcluster_partition *is = &t->is->partitions[n];
            bool leader = of->core.role == KPART_LEADER;
            open += of->state == KPARTITION_OPEN;
            broken += of->state == KPARTITION_BROKEN;
            leads += leader;
            lacking += leader && n < t->is->partitions_n && is->isr_n < is->replicas_n;
        }
    }
    prom_gauge(&p->prom, "kafka_server_replicamanager_partitioncount", NULL, (double)open);
    prom_gauge(&p->prom, "kafka_server_replicamanager_leadercount", NULL, (double)leads);
    prom_gauge(&p->prom, "kafka_server_replicamanager_underreplicatedpartitions", NULL,
               (double)lacking);
    prom_gauge(&p->prom, "kafka_server_replicamanager_offlinereplicacount", NULL, (double)broken);
    prom_gauge(&p->prom, "kafka_controller_kafkacontroller_activecontrollercount", NULL,
               b->controller == b->self.id);
}

// "list_offsets" is "ListOffsets" in Kafka's metrics.
static void put_request_label(struct buf *to, const struct kroute *route)
{
    bool begins = true;
    buf_fmt(to, "request=\"");
    for (const char *c = kapi_find(route->key)->name; *c; c++) {
        if (*c != '_') {
            buf_put_u8(to, (uint8_t)(begins ? *c - 'a' + 'A' : *c));
        }
        begins = *c == '_';
    }
    buf_fmt(to, "\",");
}

static void put_requests(const struct kbroker *b, struct page *p)
{
    static const struct {
        const char *label;
        int64_t per_mille;
    } quantiles[] = {{"0.50", 500}, {"0.75", 750}, {"0.95", 950},
                     {"0.98", 980}, {"0.99", 990}, {"0.999", 999}};
    static const char count_name[] = "kafka_network_requestmetrics_requests_total";
    static const char time_name[] = "kafka_network_requestmetrics_totaltimems";
    (void)prom_family(&p->prom, count_name, "counter", NULL);
    for (size_t i = 0; i < b->metrics.times_n; i++) {
        if (b->metrics.times[i]) {
            put_request_label(&p->labels, kroute_at(i));
            put(p, count_name, (double)b->metrics.times[i]->all.n);
        }
    }
    (void)prom_family(&p->prom, time_name, "gauge",
                      "from a request to its answer, since the start");
    for (size_t i = 0; i < b->metrics.times_n; i++) {
        const struct histogram *h = b->metrics.times[i];
        for (size_t k = 0; h && k < sizeof(quantiles) / sizeof(quantiles[0]); k++) {
            put_request_label(&p->labels, kroute_at(i));
            buf_fmt(&p->labels, "quantile=\"%s\",", quantiles[k].label);
            put(p, time_name, (double)histogram_quantile(h, quantiles[k].per_mille) / 1000);
        }
    }
}

static void put_all(const struct kbroker *b, struct buf *to)
{
    struct arena mem = {0};
    struct page p = {.prom = {.b = to},
                     .topics = ktopics_sorted(&b->topics, &mem),
                     .topics_n = b->topics.table.n};
    put_replicas(b, &p);
    put_traffic(b, &p);
    put_requests(b, &p);
    put_logs(&p);
    prom_gauge(&p.prom, "reeve_broker_connections", "open connections of clients",
               (double)b->conns.n);
    buf_fini(&p.labels);
    arena_fini(&mem);
}

// ---- HTTP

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
        bool fine = b->ready || slice_eq_str(r->path, "/livez");
        a.status = fine ? 200 : 500;
        buf_fmt(&body, "%s\n", fine ? "ok" : "the cluster has not accepted this broker yet");
    } else if (slice_eq_str(r->path, "/metrics")) {
        put_all(b, &body);
    } else {
        http_refuse(b->metrics.http, r->conn, 404, "there are /metrics, /livez and /readyz");
        return;
    }
    a.body = buf_slice(&body);
    http_answer(b->metrics.http, r->conn, &a);
    buf_fini(&body);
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
    for (struct http_request r; http_next(h, &r);) {
        answer(b, &r);
    }
    return true;
}

// ---- life

static void begin_timer(struct kbroker *b)
{
    b->metrics.timer.kind = KTIMER_METRICS;
    ktimers_set(&b->timers, &b->metrics.timer, mono_add_ms(b->env->now, TICK_MS));
}

void kmetrics_on_timer(struct kbroker *b)
{
    http_on_tick(b->metrics.http);
    begin_timer(b);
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
    while (kroute_at(m->times_n)) {
        m->times_n++;
    }
    m->times = mem_zalloc(m->times_n * sizeof(struct histogram *));
    enum err e = kbroker_resolve(b, l, &at);
    e = e ? e : http_listen(m->http, &at, ENV_PLAIN, 0, &bound);
    if (e) {
        log_warn(&b->env->log, "metrics.listener: there are no metrics at http://%s:%u: %s",
                 l->host, l->port, err_text(e));
        return;
    }
    begin_timer(b);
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
    for (size_t i = 0; i < m->times_n; i++) {
        mem_free(m->times[i]);
    }
    mem_free(m->times);
}
