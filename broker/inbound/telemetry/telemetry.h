// SPDX-License-Identifier: Apache-2.0
//
// struct ktelemetry: the metrics that clients push to this broker (KIP-714).
// Kafka: ClientMetricsManager.
//
//   subscriptions --offer.c--> GetTelemetrySubscriptions --> the client
//   PushTelemetry --> the rules --> decompression --> otlp.c --> series.c --> /metrics
//
// Neither request needs an ACL, so all that a client can leave here has a limit. A push is not even
// decompressed unless a subscription asks this client for metrics.
//
// An instance is one producer, consumer or admin client. It is forgotten, with its series, after
// three intervals without a request.
#pragma once

#include "broker/inbound/telemetry/offer.h"
#include "broker/inbound/telemetry/series.h"
#include "broker/wire/api.h"

// How a push has ended.
enum kpush {
    KPUSH_ACCEPTED,
    KPUSH_EARLY,
    KPUSH_OUTDATED, // its subscription has changed
    KPUSH_TOO_LARGE,
    KPUSH_UNKNOWN_CODEC,
    KPUSH_MALFORMED,
    KPUSH_INVALID, // its instance cannot push
    KPUSH_RESULTS
};

struct ktelemetry {
    struct kloop *loop;
    const struct kmetadata *meta;
    bool has_reader; // without metrics.listener no series is kept
    struct koffers offers;
    struct kseries series;
    struct knames instances;
    // Those without series and those with, each by the time of the last request.
    TAILQ_HEAD(kinstances, kinstance) lists[2];
    uint64_t ids; // the number of ids that it has made
    uint64_t pushes[KPUSH_RESULTS], evictions;
};

// Who has sent a request. A slice is null if the client has not said it.
struct kclient_facts {
    struct slice user, client_id, software_name, software_version, address;
    uint16_t port;
};

void ktelemetry_init(struct ktelemetry *t, struct kloop *loop, const struct kmetadata *meta);
void ktelemetry_fini(struct ktelemetry *t);

// The response is valid until the arena or the metadata change.
void ktelemetry_subscribe(struct ktelemetry *t, const struct kclient_facts *who,
                          const struct get_telemetry_subscriptions_request *q, struct arena *a,
                          struct get_telemetry_subscriptions_response *to);
// Returns the error code.
int16_t ktelemetry_push(struct ktelemetry *t, const struct kclient_facts *who,
                        const struct push_telemetry_request *q, struct arena *a);
