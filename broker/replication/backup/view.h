// SPDX-License-Identifier: Apache-2.0
//
// How far the backup of a partition is behind, for metrics and DescribeLogDirs.
#pragma once

#include <stdbool.h>
#include <stdint.h>

struct kreplica;

struct kbackup_view {
    bool is_kept;        // this replica leads, and keeps a backup; false: the rest is zero
    int64_t lag_ms;      // for how long it has lacked a committed record; 0: it lacks none
    int64_t bytes;       // of its pieces
    const char *trouble; // why the last attempt has failed, or NULL; valid during this event
};

struct kbackup_view kbackup_view_of(const struct kreplica *p);
