// SPDX-License-Identifier: Apache-2.0
//
// The operations of a leader that change the bucket. Each records what it is about to do, does it,
// and records that it is done. So every object has a record from before its first byte until after
// its deletion. Kafka: RemoteLogManager.copyLogSegment and deleteRemoteLogSegment.
#pragma once

#include "broker/replication/remote/feed.h"
#include "broker/replication/remote/transfer.h"
#include "broker/storage/log/tiered.h"

enum { KREMOTE_DELETIONS_MAX = 64 }; // segments of one operation

struct kremote_change {
    struct ktransfer transfer; // first
    // Set by the caller. The operation frees itself after `done`.
    struct kremote *remote;
    struct kfeed_log *log;
    int32_t leader_epoch;
    int64_t log_start; // all in-sync replicas begin here or later; -1: not recorded
    void (*done)(struct kremote_change *c);
    void *owner;

    const char *why; // of a failure, or NULL
    bool is_damaged; // a copy has failed because of the local file

    struct arena mem;
    struct ktier_record *segments;
    size_t segments_n;
    size_t deleted_n;
    struct plog_closed closed;
    struct buf epochs; // as a checkpoint file
    struct kfeed_write write;
    bool is_transferring;
};

// Takes *closed. `epochs` are those of the log. `last_id` is the id of a copy that has failed, or
// zeros. If that was of the same bytes it is used again, so that an outage leaves nothing behind.
struct kremote_change *kremote_copy(const struct kremote_change *options,
                                    struct plog_closed *closed, const struct plog_epochs *epochs,
                                    uint8_t last_id[KTIER_ID]);
struct kremote_change *kremote_delete(const struct kremote_change *options,
                                      const struct ktier_segment *const *segments, size_t n);
void kremote_change_cancel(struct kremote_change **c); // `done` is not called; *c may be NULL
