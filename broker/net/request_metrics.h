// SPDX-License-Identifier: Apache-2.0
//
// struct krequest_metrics: the latencies and the error codes of one kind of request.
#pragma once

#include "base/histogram.h"
#include "broker/net/request.h"

enum { KMETRICS_ERRORS = 144 }; // above every error code

struct krequest_metrics {
    struct histogram times;          // in microseconds
    int64_t errors[KMETRICS_ERRORS]; // in responses, by code; index 0 is UNKNOWN_SERVER_ERROR
};

void krequest_count_time(const struct krequest *r);
void krequest_count_errors(const struct krequest *r, const void *response); // or a part of one
