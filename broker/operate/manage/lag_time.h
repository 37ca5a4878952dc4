// SPDX-License-Identifier: Apache-2.0
//
// Lag as a time: the age of the first record that a group has not read, by its timestamp.
//
// Markers, aborted records, and what compaction or retention has removed do not count. So the time
// is 0 if only those lie behind the offset. Records of open transactions count.
//
// Only Fetch tells the timestamp at an offset, so the user needs Read on the topic. The task does
// not fail: each position with a lag gets `lag_ms` or `time_failure`.
#pragma once

#include "broker/operate/manage/lag.h"

struct kmanage_lag_time {
    struct ktask task;
    struct kmanage_position **v; // with their lag, start and end; the array is overwritten
    int32_t n;
    size_t work_max;  // No round begins beyond it. The largest lags are measured first.
    bool shares_loop; // with a broker, so a job reads the batches

    size_t work; // bytes that were fetched or decompressed

    // Private.
    struct klag_probe *probes;
    int32_t probes_n;
    int32_t first, asked; // the probes of this round; this pass is done with those before them
    bool is_committed;    // in the first pass
    struct mono deadline;
    struct ktask round;
    struct kcall *call;
};

void kmanage_lag_time_begin(struct kmanage_lag_time *op);
