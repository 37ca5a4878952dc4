// SPDX-License-Identifier: Apache-2.0
//
// The part of /metrics that is about requests: their number, times and errors.
#include "broker/inbound/net/net.h"
#include "broker/server/metrics.h"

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

static void put_times(const struct knet *net, struct prom *p, struct buf *labels)
{
    static const struct {
        const char *label;
        int64_t per_mille;
    } quantiles[] = {{"0.50", 500}, {"0.75", 750}, {"0.95", 950},
                     {"0.98", 980}, {"0.99", 990}, {"0.999", 999}};
    static const char count_name[] = "kafka_network_requestmetrics_requests_total";
    static const char time_name[] = "kafka_network_requestmetrics_totaltimems";
    (void)prom_family(p, count_name, "counter", NULL);
    for (size_t i = 0; i < net->routes_n; i++) {
        if (net->metrics[i]) {
            put_request_label(labels, &net->routes[i]);
            prom_sample(p, count_name, labels, (double)net->metrics[i]->times.all.n);
        }
    }
    (void)prom_family(p, time_name, "gauge", "from a request to its response, since the start");
    for (size_t i = 0; i < net->routes_n; i++) {
        const struct krequest_metrics *m = net->metrics[i];
        for (size_t k = 0; m && k < sizeof(quantiles) / sizeof(quantiles[0]); k++) {
            put_request_label(labels, &net->routes[i]);
            buf_fmt(labels, "quantile=\"%s\",", quantiles[k].label);
            prom_sample(p, time_name, labels,
                        (double)histogram_quantile(&m->times, quantiles[k].per_mille) / 1000);
        }
    }
}

static void put_errors(const struct knet *net, struct prom *p, struct buf *labels)
{
    static const char name[] = "kafka_network_requestmetrics_errors_total";
    int64_t of_produce = 0, of_fetch = 0;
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
            of_produce += net->routes[i].key == KAPI_produce ? n : 0;
            of_fetch += net->routes[i].key == KAPI_fetch ? n : 0;
        }
    }
    prom_counter(p, "kafka_server_brokertopicmetrics_failedproducerequests_total", NULL,
                 (double)of_produce);
    prom_counter(p, "kafka_server_brokertopicmetrics_failedfetchrequests_total", NULL,
                 (double)of_fetch);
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

void kmetrics_put_requests(const struct knet *net, struct prom *p)
{
    struct buf labels = {0};
    put_times(net, p, &labels);
    put_errors(net, p, &labels);
    (void)prom_family(p, LATENCY, "histogram",
                      "from a request to its response, without waiting on purpose");
    for (size_t i = 0; i < net->routes_n; i++) {
        if (net->metrics[i] && net->metrics[i]->latency.n) {
            put_latency(&net->routes[i], &net->metrics[i]->latency, p, &labels);
        }
    }
    buf_fini(&labels);
}
