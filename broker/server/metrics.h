// SPDX-License-Identifier: Apache-2.0
//
// What Prometheus reads at metrics.listener: /metrics, with the names that Kafka's metrics get from
// the configuration kafka-2_0_0.yml of Prometheus' JMX exporter, so that dashboards for Kafka work.
// /livez and /readyz are for load balancers.
//
// Without that setting nothing is counted.
#pragma once

#include "base/histogram.h"
#include "broker/base/timers.h"
#include "broker/server/topics.h"
#include "http/http.h"

struct krequest;
struct ktask;

enum { KMETRICS_ERRORS = 128 }; // above every error code

// Of one kind of request.
struct krequest_metrics {
    struct histogram times;          // in microseconds
    int64_t errors[KMETRICS_ERRORS]; // in responses, by code; at 0: UNKNOWN_SERVER_ERROR
};

struct kmetrics {
    struct http *http; // NULL: nobody reads metrics
    struct ktimer timer;
    int64_t traffic[KTRAFFIC_N];        // also of topics that are gone
    struct krequest_metrics **requests; // by row of routes.def; NULL: no request so far
    size_t requests_n;
    bool disconnected; // from the coordination service
    int64_t disconnects, expirations;
};

// A port that is taken is a warning.
void kmetrics_open(struct kbroker *b);
void kmetrics_close(struct kbroker *b);
bool kmetrics_are_closed(const struct kbroker *b);
void kmetrics_fini(struct kbroker *b);

bool kmetrics_on_event(struct kbroker *b, const struct env_event *ev); // false: it is not for this

void kmetrics_on_answered(struct kbroker *b, const struct krequest *r);
// Counts the error codes in a response, or in a part of one.
void kmetrics_on_response(struct kbroker *b, const struct krequest *r, const void *response);
void kmetrics_on_session(struct kbroker *b, enum kcluster_session state);
void kmetrics_on_appended(struct kbroker *b, struct ktopic *t, int64_t messages, size_t bytes);
void kmetrics_on_fetched(struct kbroker *b, struct ktopic *t, size_t bytes); // by a consumer

void kmetrics_write_page(const struct kbroker *b, struct buf *to);
