// SPDX-License-Identifier: Apache-2.0
//
// What Prometheus reads at metrics.listener: /metrics, with the names that Kafka's metrics get from
// the configuration kafka-2_0_0.yml of Prometheus' JMX exporter, so that dashboards for Kafka work.
// /livez and /readyz are for load balancers.
//
// Without that setting nothing is counted.
#pragma once

#include "broker/base/timers.h"
#include "broker/base/update.h"
#include "http/http.h"

struct kbroker;

struct kmetrics {
    struct http *http; // NULL: nobody reads metrics
    struct ktimer timer;
    bool disconnected; // from the coordination service
    int64_t disconnects, expirations;
};

// If the port is in use, the broker logs a warning and runs without metrics.
void kmetrics_open(struct kbroker *b);
void kmetrics_close(struct kbroker *b);
bool kmetrics_are_closed(const struct kbroker *b);
void kmetrics_fini(struct kbroker *b);

bool kmetrics_on_event(struct kbroker *b, const struct env_event *ev); // false: not about metrics

void kmetrics_on_session(struct kbroker *b, enum kcluster_session state);

void kmetrics_write_page(const struct kbroker *b, struct buf *to);
