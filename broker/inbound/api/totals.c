// SPDX-License-Identifier: Apache-2.0
#include "broker/inbound/api/totals.h"

#include "broker/inbound/net/net.h"
#include "broker/metadata/brokers.h"
#include "broker/replication/replica/manager.h"

struct ktotals ktotals_of(const struct khandlers *h)
{
    struct ktotals t = {.broker_epoch = kbrokers_epoch_of(h->meta, h->meta->self.id),
                        .clock_ms = mono_diff_ms(h->env->now, (struct mono){0})};
    t.counts[KTOTAL_RECORDS_IN] = h->replicas->traffic[KTRAFFIC_MESSAGES_IN];
    t.counts[KTOTAL_BYTES_IN] = h->replicas->traffic[KTRAFFIC_BYTES_IN];
    t.counts[KTOTAL_BYTES_OUT] = h->replicas->traffic[KTRAFFIC_BYTES_OUT];
    for (size_t i = 0; i < h->net->routes_n; i++) {
        const struct krequest_metrics *m = h->net->metrics[i];
        if (!m) {
            continue;
        }
        t.counts[KTOTAL_REQUESTS] += m->times.all.n;
        for (size_t error = 0; error < KMETRICS_ERRORS; error++) {
            t.counts[KTOTAL_ERRORS] += m->errors[error];
        }
        t.produce = h->net->routes[i].key == KAPI_produce ? m->latency : t.produce;
        t.fetch = h->net->routes[i].key == KAPI_fetch ? m->latency : t.fetch;
    }
    return t;
}

void ktotals_respond(const struct khandlers *h, struct krequest *r)
{
    struct describe_log_dirs_response *out = krequest_make(r, &kmsg_describe_log_dirs_response, 1);
    struct ktotals *t = arena_alloc(&r->mem, sizeof(*t));
    *t = ktotals_of(h);
    KLIST_MAKE(r, out->totals, describe_log_dirs_response_totals, 1);
    *out->totals = (struct describe_log_dirs_response_totals){.broker_epoch = t->broker_epoch,
                                                              .clock_ms = t->clock_ms,
                                                              .counts = t->counts,
                                                              .counts_n = KTOTALS,
                                                              .produce_buckets = t->produce.buckets,
                                                              .produce_buckets_n = KLATENCY_BUCKETS,
                                                              .fetch_buckets = t->fetch.buckets,
                                                              .fetch_buckets_n = KLATENCY_BUCKETS};
    krequest_respond(r, out);
}
