// SPDX-License-Identifier: Apache-2.0
//
// The part of /metrics that is about requests: their number, times and errors.
#include "broker/server/metrics_page.h"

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

#define REQUESTS "kafka_network_requestmetrics_"

static const char *const staged_labels[KSTAGED_KINDS] = {
    [KSTAGED_PRODUCE] = "request=\"Produce\",",
    [KSTAGED_CONSUMER] = "request=\"FetchConsumer\",",
    [KSTAGED_FOLLOWER] = "request=\"FetchFollower\","};

static void put_counts(const struct knet *net, struct prom *p, struct buf *labels)
{
    static const char name[] = REQUESTS "requests_total";
    (void)prom_family(p, name, "counter", NULL);
    for (size_t i = 0; i < net->routes_n; i++) {
        if (net->metrics[i]) {
            put_request_label(labels, &net->routes[i]);
            prom_sample(p, name, labels, (double)net->metrics[i]->times.all.n);
        }
    }
    for (size_t kind = KSTAGED_CONSUMER; kind < KSTAGED_KINDS; kind++) {
        prom_value(p, name, staged_labels[kind], (double)net->stages[kind].n);
    }
}

// Of the times in `one` and `other`, which may be NULL. It clears `labels`, as a sample does.
static void put_quantiles(struct kmetrics_page *p, const char *name, struct mono now,
                          const struct krecent *one, const struct krecent *other)
{
    static const struct {
        const char *label;
        int64_t per_mille;
    } quantiles[] = {{"0.50", 500}, {"0.75", 750}, {"0.95", 950},
                     {"0.98", 980}, {"0.99", 990}, {"0.999", 999}};
    struct histogram *h = mem_zalloc(sizeof(*h));
    struct buf labels = {0};
    krecent_add_to(one, now, h);
    if (other) {
        krecent_add_to(other, now, h);
    }
    for (size_t i = 0; i < sizeof(quantiles) / sizeof(*quantiles); i++) {
        int64_t us = h->all.n ? histogram_quantile(h, quantiles[i].per_mille) : 0;
        buf_fmt(&labels, "%.*squantile=\"%s\",", SLICE_ARG(buf_slice(&p->labels)),
                quantiles[i].label);
        prom_sample(&p->prom, name, &labels, (double)us / 1000);
    }
    buf_clear(&p->labels);
    buf_fini(&labels);
    mem_free(h);
}

static void put_stage(const struct knet *net, struct kmetrics_page *p, enum kstage stage)
{
    static const char *const names[KSTAGES] = {[KSTAGE_QUEUE] = REQUESTS "requestqueuetimems",
                                               [KSTAGE_LOCAL] = REQUESTS "localtimems",
                                               [KSTAGE_REMOTE] = REQUESTS "remotetimems",
                                               [KSTAGE_RESPONSE_QUEUE] =
                                                   REQUESTS "responsequeuetimems",
                                               [KSTAGE_TOTAL] = REQUESTS "totaltimems"};
    const struct kstages *all = net->stages;
    struct mono now = net->env->now;
    (void)prom_family(&p->prom, names[stage], "gauge", "of the last 2 to 4 minutes");
    for (size_t kind = 0; kind < KSTAGED_KINDS; kind++) {
        buf_fmt(&p->labels, "%s", staged_labels[kind]);
        put_quantiles(p, names[stage], now, &all[kind].of[stage], NULL);
    }
    buf_fmt(&p->labels, "request=\"Fetch\",");
    put_quantiles(p, names[stage], now, &all[KSTAGED_CONSUMER].of[stage],
                  &all[KSTAGED_FOLLOWER].of[stage]);
    for (size_t i = 0; stage == KSTAGE_TOTAL && i < net->routes_n; i++) {
        int16_t key = net->routes[i].key;
        if (net->metrics[i] && key != KAPI_produce && key != KAPI_fetch) {
            put_request_label(&p->labels, &net->routes[i]);
            put_quantiles(p, names[stage], now, &net->metrics[i]->times.recent, NULL);
        }
    }
}

static void put_errors(const struct knet *net, struct prom *p, struct buf *labels)
{
    static const char name[] = REQUESTS "errors_total";
    (void)prom_family(p, name, "counter", NULL);
    for (size_t i = 0; i < net->routes_n; i++) {
        for (int16_t error = 0; net->metrics[i] && error < KMETRICS_ERRORS; error++) {
            int64_t n = net->metrics[i]->errors[error];
            if (n) {
                put_request_label(labels, &net->routes[i]);
                buf_fmt(labels, "error=\"%s\",",
                        kerr_name(error ? error : KERR_UNKNOWN_SERVER_ERROR));
                prom_sample(p, name, labels, (double)n);
            }
        }
    }
}

#define LATENCY "reeve_broker_request_duration_seconds"

static void put_latency(const struct kroute *route, const struct klatency *l, struct prom *p,
                        struct buf *labels)
{
    int64_t n = 0;
    for (size_t i = 0; i < KLATENCY_BUCKETS; i++) {
        n += l->buckets[i];
        put_request_label(labels, route);
        if (i < KLATENCY_BUCKETS - 1) {
            buf_fmt(labels, "le=\"%g\",", (double)klatency_ends_us[i] / 1e6);
        } else {
            buf_fmt(labels, "le=\"+Inf\",");
        }
        prom_sample(p, LATENCY "_bucket", labels, (double)n);
    }
    put_request_label(labels, route);
    prom_sample(p, LATENCY "_count", labels, (double)l->n);
    put_request_label(labels, route);
    prom_sample(p, LATENCY "_sum", labels, (double)l->sum_us / 1e6);
}

void kmetrics_put_requests(struct kbroker *b, struct kmetrics_page *p)
{
    const struct knet *net = &b->net;
    put_counts(net, &p->prom, &p->labels);
    for (enum kstage stage = 0; stage < KSTAGES; stage++) {
        put_stage(net, p, stage);
    }
    put_errors(net, &p->prom, &p->labels);
    (void)prom_family(&p->prom, LATENCY, "histogram",
                      "from a request to its response, without waiting on purpose");
    for (size_t i = 0; i < net->routes_n; i++) {
        if (net->metrics[i] && net->metrics[i]->latency.n) {
            put_latency(&net->routes[i], &net->metrics[i]->latency, &p->prom, &p->labels);
        }
    }
}
