// SPDX-License-Identifier: Apache-2.0
//
// struct krequest_metrics: the latencies and the error codes of one kind of request.
#pragma once

#include "base/histogram.h"
#include "broker/inbound/net/request.h"

enum { KMETRICS_ERRORS = 144 }; // above every error code

enum { KLATENCY_BUCKETS = 18 };

// The times of requests, without what they have waited on purpose: a fetch for records, any request
// for a quota, or behind a request that waits so. JoinGroup and SyncGroup wait for other clients,
// and are not counted. The difference of two readings has the requests between them.
struct klatency {
    int64_t n, sum_us;
    int64_t buckets[KLATENCY_BUCKETS]; // not cumulative
};

extern const int64_t klatency_ends_us[KLATENCY_BUCKETS - 1]; // the last bucket has no end

// Interpolates within the bucket, as Prometheus does. 0 if there is no request.
int64_t klatency_quantile_us(const struct klatency *l, int64_t per_mille);

enum { KRECENT_PERIOD_MS = 2 * 60 * 1000 };

// The times of the present period and of the one before it, in microseconds.
struct krecent {
    int64_t period;            // the number of the later one
    struct histogram *periods; // two, indexed by the parity of their number; NULL: no time yet
};

void krecent_add_to(const struct krecent *t, struct mono now, struct histogram *sum);

// The kinds of requests whose time is split into stages.
enum kstaged { KSTAGED_PRODUCE, KSTAGED_CONSUMER, KSTAGED_FOLLOWER, KSTAGED_KINDS };

// Kafka: RequestChannel.Request.updateRequestMetrics.
enum kstage {
    KSTAGE_QUEUE,
    KSTAGE_LOCAL,
    KSTAGE_REMOTE, // for the ISR, for a transaction's coordinator, or for records
    KSTAGE_RESPONSE_QUEUE,
    KSTAGE_TOTAL,
    KSTAGES
};

// Only a broker with metrics.listener measures these, and each struct krecent.
struct kstages {
    int64_t n;
    struct krecent of[KSTAGES];
};

struct krequest_metrics {
    struct klatency latency;
    struct {
        struct summary all;    // in microseconds, with all waiting
        struct krecent recent; // unless the requests have a struct kstages
    } times;
    int64_t errors[KMETRICS_ERRORS]; // in responses, by code; index 0 is UNKNOWN_SERVER_ERROR
};

// The order is that of `counts` in DescribeLogDirs. An error is a code in a response.
enum {
    KTOTAL_RECORDS_IN,
    KTOTAL_BYTES_IN,
    KTOTAL_BYTES_OUT,
    KTOTAL_REQUESTS,
    KTOTAL_ERRORS,
    KTOTALS
};

// What a broker has done since its start. It is counted without metrics.listener, too.
struct ktotals {
    int64_t broker_epoch; // A restart changes it.
    int64_t clock_ms;     // monotonic
    int64_t counts[KTOTALS];
    struct klatency produce, fetch;
};

void krequest_metrics_fini(struct knet *net);
void krequest_count_time(struct krequest *r);       // when it is complete
void krequest_count_sent(const struct krequest *r); // when its response leaves the queue
void krequest_count_errors(const struct krequest *r, const void *response); // or a part of one
