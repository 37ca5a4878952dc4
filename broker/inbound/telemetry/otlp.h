// SPDX-License-Identifier: Apache-2.0
//
// Reads the message MetricsData of OpenTelemetry's protocol (OTLP) from protobuf. Only the points
// of gauges and sums are returned, because clients of Kafka send no others. All slices point into
// the input, and may have any bytes. The time is linear in the size of the input.
#pragma once

#include "base/buf.h"
#include "base/err.h"

// A message that has attributes among its fields. kotlp_decode() has checked them.
struct kotlp_attributes {
    struct slice rest;
    uint32_t field;
};

enum { KOTLP_NUMBER_TEXT = 32 };

struct kotlp_attribute {
    struct slice key;
    struct slice value; // a number or boolean as text; empty: it has none, or is a list or bytes
    char text[KOTLP_NUMBER_TEXT]; // `value` may point here
};

struct kotlp_point {
    struct slice name; // of its metric
    struct kotlp_attributes attributes;
    double value;
    bool is_delta;     // the value is the change of a sum since the last push
    bool is_monotonic; // it is of a sum that never falls
};

struct kotlp_metrics {
    struct kotlp_attributes resource; // the first one. A client repeats it for each metric
    struct kotlp_point *points;
    size_t points_n, points_cap;
    size_t excess;      // points after the first `points_max`
    size_t unsupported; // histograms and summaries
};

// ERR_MALFORMED leaves nothing to free.
must_check enum err kotlp_decode(struct slice bytes, size_t points_max, struct kotlp_metrics *to);
void kotlp_fini(struct kotlp_metrics *m);

bool kotlp_next_attribute(struct kotlp_attributes *from, struct kotlp_attribute *to); // false: end
