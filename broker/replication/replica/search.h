// SPDX-License-Identifier: Apache-2.0
//
// struct ksearch: an operation that finds the offset for a timestamp in both tiers of a log.
// Kafka: UnifiedLog.fetchOffsetByTimestamp.
#pragma once

#include "broker/replication/replica/pause.h"

// More values that stand for a timestamp, beside those of plog.h.
enum { KSEARCH_LOCAL_START = -4, KSEARCH_LAST_COPIED = -5, KSEARCH_FIRST_UNCOPIED = -6 };

struct ksearch {
    struct kreplica_pause pause; // first
    // Set by the caller, who zeroes the rest.
    int64_t wanted, limit; // as for plog_find_time()
    int64_t timeout_ms;    // for the bucket
    void (*done)(struct ksearch *s);
    void *owner;

    int16_t error;
    struct plog_timestamp_offset found;

    struct mono deadline;
    int64_t ms, from; // the search in the bucket has found nothing for `ms` below `from`
    struct klookup *lookup;
    struct kstore_task task;
    struct kwork work;
    bool is_on_disk, has_result;
};

void ksearch_begin(struct kreplica *p, struct ksearch *s); // it cannot be cancelled
