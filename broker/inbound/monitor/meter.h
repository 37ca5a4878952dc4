// SPDX-License-Identifier: Apache-2.0
//
// struct kmeter: the recent rate of a counter, for the metrics that Kafka exports as rates. It
// keeps two earlier readings, and so needs no timer.
#pragma once

#include "base/mtime.h"

enum { KMETER_WINDOW_MS = 30 * 1000 }; // Kafka: metrics.sample.window.ms

struct kmeter {
    struct kmeter_reading {
        struct mono at;
        int64_t count;
    } older, newer;
};

struct kmeter kmeter_at(struct mono now); // for a counter that is 0
// Returns the growth per second since a reading that is at least window_ms old, or since the start.
// With frequent calls that reading is less than two windows old.
double kmeter_rate(struct kmeter *m, struct mono now, int64_t count, int64_t window_ms);
