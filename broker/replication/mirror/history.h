// SPDX-License-Identifier: Apache-2.0
//
// Decides whether the batches that a source has sent continue a mirror. All functions are pure.
//
// A mirror has the leader epochs of its own cluster, so they say nothing about the source. Instead,
// after any interruption the mirror fetches its last batch again, and compares the two.
#pragma once

#include "broker/wire/batch.h"

// Where a mirror stands. It begins as zeros, with `next` at the end of its log.
struct khistory {
    int64_t next;        // the first offset that it lacks, and that the source has
    int64_t filled;      // the end of its log, if that is a filler
    int64_t guarded_end; // below this offset the source must not have compacted anything
    struct kbatch last;  // without its bytes
    bool has_last;
    bool is_verified; // the source has shown `last` since the last interruption
    bool has_hole;    // the source has deleted offsets before `next`, which it lacks, too
};

enum khistory_verdict {
    KHISTORY_CONTINUES,
    KHISTORY_DAMAGED,  // the bytes are no batches in ascending order
    KHISTORY_DIVERGES, // the source has other records at these offsets
    KHISTORY_THINNED   // see `guarded_end`
};

void khistory_set_last(struct khistory *h, const struct kbatch *b);
int64_t khistory_fetch_offset(const struct khistory *h);
// Whether the records have a gap that ends above the source's high watermark. No checksum covers an
// offset. Without a gap they may pass it, because Kafka takes the watermark before it reads them.
bool khistory_leaps(const struct khistory *h, struct slice records, int64_t source_end);
// Takes the records of a response to a fetch from that offset. *fresh gets the whole batches that
// are new, and *h moves behind them. Their checksums and records are left to the log.
enum khistory_verdict khistory_take(struct khistory *h, struct slice records, struct slice *fresh);
