// SPDX-License-Identifier: Apache-2.0
//
// Finds the batches for a read below a log's local start. Nothing here waits: what the cache lacks
// is loaded, and the reader tries again when it is woken. So a download outlives the Fetch that has
// caused it, and a slow store holds up no other partition of that Fetch.
// Kafka: RemoteLogManager.read.
#pragma once

#include "broker/replication/remote/feed.h"
#include "broker/storage/store/task.h"

struct kremote_read {
    struct kfeed_log *log;
    const struct plog_epochs *epochs;
    int64_t local_start, offset;
    size_t max;
    bool committed, skips_markers, keeps_empty;
    int64_t log_end; // see struct ktier_wish

    // After KREMOTE_FAILED. It is never OFFSET_OUT_OF_RANGE, at which a consumer would jump.
    int16_t error;
    int64_t next; // after KREMOTE_LOCAL

    struct kremote *remote;
    struct kremote_wait *wait;
    struct kplace *place;
    struct kcached_segment *segment;
    int64_t valid_end;
    size_t need; // bytes for the first batch
    struct ktier_span span;
    struct kwindow *windows[KTIER_PIECES_MAX];
};

enum kremote_poll {
    KREMOTE_READY, // kremote_read_take() may follow at once
    KREMOTE_WAITS, // `wait` is woken
    KREMOTE_FAILED,
    KREMOTE_LOCAL // the bucket has no further record, and the read goes on at `next` on the disk
};

// Where recent readers stand, by their offsets. Many clients have no fetch session to keep that.
struct kplaces {
    struct kplace *v;
    int64_t second;                // of the clock
    int64_t readers, last_readers; // that have gone on in this second, and in the one before
    size_t checking;               // bytes that jobs may be checking for them
    struct kremote_waits waits;    // until that is less
};

void kplaces_fini(struct kplaces *all);
enum kremote_poll kremote_read_poll(struct kremote *r, struct kremote_read *q,
                                    struct kremote_wait *wait);
// After KREMOTE_READY, in the place of kremote_read_take(): whether the first batch is sound.
bool kremote_read_check(const struct kremote_read *q);
// Gives the batches to a part of a task of the store, and reads ahead.
void kremote_read_take(struct kremote_read *q, struct kwork *w);
