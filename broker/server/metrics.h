// SPDX-License-Identifier: Apache-2.0
//
// What a broker serves at metrics.listener. The names in /metrics are those that Kafka's metrics
// get from the configuration kafka-2_0_0.yml of Prometheus' JMX exporter, so that dashboards for
// Kafka work.
#pragma once

#include "broker/base/update.h"
#include "broker/inbound/monitor/monitor.h"
#include "broker/inbound/monitor/node_metrics.h"
#include "broker/metadata/links.h"

struct kbroker;

// Where the page goes on. It holds no pointer, because topics come and go between two parts.
struct kmetrics_cursor {
    size_t section, family;
    struct buf topic; // empty: the family has not begun
    int32_t partition;
    struct kmetrics_sum {
        int64_t sum, most;
    } of_topic; // over its replicas before `partition`
    struct kmetrics_tally {
        int64_t open, broken, damaged, lost, incomplete;
        int64_t leads, lacking, too_few, at_minimum, reassigning, late;
        int64_t producers, lag_max, to_compact;
        double dirty_max;
    } replicas; // the first section counts them
    struct kmetrics_link {
        uint64_t key; // 0: unused
        int64_t lag, lag_ms, skipped, troubles, orphans;
        int32_t mirrors[KMIRROR_STATES];
    } links[KLIMIT_LINKS + 1]; // the last one is for links that are replaced during a page
};

struct kmetrics {
    struct kmetrics_cursor cursor;
    struct kmonitor monitor;
    bool disconnected; // from the coordination service
    int64_t connects, disconnects, expirations;
    struct kmeter busy, unclean;
    struct knode_meters quorum;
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

const char *kmetrics_why_not_ready(struct kbroker *b);        // ready.c; NULL: it is ready
bool kmetrics_write_part(struct kbroker *b, struct prom *to); // metrics_page.c
