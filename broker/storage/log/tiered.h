// SPDX-License-Identifier: Apache-2.0
//
// A log whose oldest records are only in a bucket. Its start is then below its first segment, and
// its leader epochs still reach back to that start, as in Kafka.
//
// The empty file .tiered says so from before the first such deletion. Without it, metadata from an
// old backup could make the log begin at its first segment, and the objects would be deleted.
#pragma once

#include "broker/storage/files/epochs.h"
#include "broker/storage/log/plog.h"

// A closed segment, with all that the bucket needs.
struct plog_closed {
    int64_t base, end;
    int64_t max_ms;
    uint64_t size;
    struct plog_file *file; // NULL: there is no such segment
    struct buf offsets, times, aborts; // its indexes
    struct buf producers;              // the snapshot at `end`
    struct plog_epochs epochs;         // of its offsets
};

// Finds the segment that has this offset, if it is closed and ends at or below `limit`. [disk]
must_check enum err plog_closed_open(struct plog *log, int64_t offset, int64_t limit,
                                     struct plog_closed *c);
void plog_closed_fini(struct plog_closed *c); // [cache]

// Empties the log, which goes on at `end`. The records from `start` to there are in the bucket.
// `epochs` are theirs, and `producers` is the snapshot at `end`. After a crash in this call, the
// log is as before, or it is empty and ends at `start`. ERR_CORRUPT: the snapshot is damaged, and
// nothing has changed. [disk]
must_check enum err plog_continue_at(struct plog *log, int64_t start, int64_t end,
                                     const struct plog_epochs *epochs, struct slice producers);
