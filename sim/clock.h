// SPDX-License-Identifier: Apache-2.0
//
// struct clock: the clocks of one machine. The monotonic clock starts anywhere at each boot and
// never steps. The wall clock may step in both directions.
#pragma once

#include "base/mtime.h"

struct clock {
    int64_t mono_offset_ns;
    int64_t wall_offset_ms;
    int64_t speed;     // of the monotonic clock, in percent
    int64_t drift_ppm; // in addition
};

enum {
    CLOCK_TRUE_SPEED = 100,
    CLOCK_STEP_NS = 100,
    CLOCK_DRIFT_PPM_MAX = 500 // the most that NTP corrects
};
#define CLOCK_EPOCH_MS ((int64_t)1700000000000)

static inline struct mono clock_mono(const struct clock *c, int64_t now_ns)
{
    int64_t ns = now_ns / CLOCK_STEP_NS * c->speed;
    return (struct mono){c->mono_offset_ns + ns + ns * c->drift_ppm / 1000000};
}

// The time of the world in which the monotonic clock advances so far. It is rounded up if the clock
// drifts.
static inline int64_t clock_span_ns(const struct clock *c, int64_t ns)
{
    if (c->drift_ppm && ns > 0) {
        ns += 1000 - ns / (1000000 + c->drift_ppm) * c->drift_ppm;
    }
    return ns / c->speed * CLOCK_STEP_NS;
}

static inline struct wall clock_wall(const struct clock *c, int64_t now_ns)
{
    return (struct wall){CLOCK_EPOCH_MS + c->wall_offset_ms + now_ns / 1000000};
}
