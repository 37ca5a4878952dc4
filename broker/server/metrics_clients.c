// SPDX-License-Identifier: Apache-2.0
//
// The sections of /metrics with what clients have pushed, and with the broker's counts of that.
#include "broker/server/metrics_page.h"

static void put_counts(struct kmetrics_page *p, const char *name, const char *key,
                       const char *const *values, const uint64_t *counts, size_t n)
{
    prom_family(&p->prom, name, "counter", NULL);
    for (size_t i = 0; i < n; i++) {
        prom_put_label(&p->labels, key, slice_str(values[i]));
        kmetrics_put(p, name, (double)counts[i]);
    }
}

void kmetrics_put_telemetry(struct kbroker *b, struct kmetrics_page *p)
{
    static const char *const results[KPUSH_RESULTS] = {
        "accepted", "early", "outdated", "too_large", "unknown_codec", "malformed", "invalid"};
    static const char *const reasons[KDROPS] = {"limit", "invalid", "unsupported", "unsubscribed"};
    const struct ktelemetry *t = &b->telemetry;
    prom_gauge(&p->prom, "reeve_broker_telemetry_instances",
               "clients that have asked for their subscriptions", (double)t->instances.n);
    prom_gauge(&p->prom, "reeve_broker_telemetry_series", "series of clients in this page",
               (double)t->series.n);
    prom_gauge(&p->prom, "reeve_broker_telemetry_fill_ratio",
               "the share of their room that they take",
               (double)t->series.bytes / (double)t->series.bytes_max);
    prom_counter(&p->prom, "reeve_broker_telemetry_evictions_total",
                 "clients whose series have made room for another client", (double)t->evictions);
    put_counts(p, "reeve_broker_telemetry_pushes_total", "result", results, t->pushes,
               KPUSH_RESULTS);
    put_counts(p, "reeve_broker_telemetry_dropped_points_total", "reason", reasons,
               t->series.dropped, KDROPS);
}

bool kmetrics_put_clients(struct kbroker *b, struct kmetrics_page *p, size_t what)
{
    (void)what;
    size_t before = p->prom.b->n;
    int64_t left = KMETRICS_PART_COST - p->cost;
    bool is_done =
        kseries_write(&b->telemetry.series, &p->prom, (size_t)left * KMETRICS_BYTES_PER_COST);
    p->cost += (int64_t)(p->prom.b->n - before) / KMETRICS_BYTES_PER_COST;
    return is_done;
}
