// SPDX-License-Identifier: Apache-2.0
//
// What a broker serves at metrics.listener. The names in /metrics are those that Kafka's metrics
// get from the configuration kafka-2_0_0.yml of Prometheus' JMX exporter, so that dashboards for
// Kafka work.
#pragma once

#include "broker/base/update.h"
#include "broker/inbound/monitor/monitor.h"
#include "broker/inbound/net/request_metrics.h"

struct kbroker;
struct ktopic;

// Where the page goes on. It holds no pointer, because topics come and go between two parts.
struct kmetrics_cursor {
    size_t section;
    struct buf topic; // empty: the section has not begun
    int32_t partition;
    struct kmetrics_tally {
        int64_t open, leads, lacking, broken, too_few, damaged, lost, incomplete;
    } replicas; // the first section counts them
};

struct kmetrics {
    struct kmetrics_cursor cursor;
    struct kmonitor monitor;
    bool disconnected; // from the coordination service
    int64_t disconnects, expirations;
    struct kmetrics_aside {
        int64_t committed, others;
    } aside, measured; // files; the latter belongs to the monitor's job
    bool has_started;  // see ready.c
    struct ktimer start_timer;
};

void kmetrics_open(struct kbroker *b);
void kmetrics_close(struct kbroker *b);
bool kmetrics_are_closed(const struct kbroker *b);
void kmetrics_fini(struct kbroker *b);

bool kmetrics_on_event(struct kbroker *b, const struct env_event *ev); // false: not about metrics

void kmetrics_on_session(struct kbroker *b, enum kcluster_session state);

// metrics_tier.c: the families with a sample for each topic, and the others.
enum { KMETRICS_TIER_NAMES = 6 };
extern const char *const kmetrics_tier_names[KMETRICS_TIER_NAMES];
double kmetrics_tier_value(const struct ktopic *t, size_t what); // negative: it has none here
void kmetrics_put_store(const struct kbroker *b, struct prom *p);

const char *kmetrics_why_not_ready(struct kbroker *b);              // ready.c; NULL: it is ready
bool kmetrics_write_part(struct kbroker *b, struct prom *to);       // metrics_page.c
void kmetrics_put_links(const struct kbroker *b, struct prom *p);   // metrics_link.c
void kmetrics_put_requests(const struct knet *net, struct prom *p); // metrics_requests.c
