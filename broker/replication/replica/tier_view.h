// SPDX-License-Identifier: Apache-2.0
//
// What a replica has in the bucket, for metrics, DescribeLogDirs and backups.
#pragma once

#include <stdbool.h>
#include <stdint.h>

struct kreplica;

struct ktier_view {
    bool is_tiered;     // false: the rest is zero
    bool is_loaded;     // false: the list of segments is not known yet, and nor is the rest
    int64_t copied_end; // the bucket has all records of the log below this offset
    int64_t remote_bytes, remote_segments;
    // The closed segments that are not copied yet, and for how long some have been due.
    int64_t lag_bytes, lag_segments, lag_ms;
    const char *trouble; // why the last copy or deletion has failed, or NULL
};

struct ktier_view kreplica_tier_view(const struct kreplica *p);
// Finds the copied segment of this log's history that has the offset before `floor`. If there is
// none, the id and the start are zero.
void kreplica_tier_last(const struct kreplica *p, int64_t floor, uint8_t id[16], int64_t *start);
