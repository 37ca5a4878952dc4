// SPDX-License-Identifier: Apache-2.0
//
// A log whose oldest records are only in a bucket. Its start is then below its first segment, and
// its leader epochs still reach back to that start, as in Kafka.
//
// The empty file .tiered says so from before the first such deletion. Without it, metadata from an
// old backup could make the log begin at its first segment, and the objects would be deleted.
#pragma once

#include "broker/storage/files/epochs.h"
#include "broker/storage/files/names.h"
#include "broker/storage/log/plog.h"
#include "broker/storage/log/removal.h"

#define PLOG_TIERED_FILE ".tiered"

bool plog_has_offloaded(const struct plog *log); // whether it has that file [memory]

// Deletes the oldest segments by local.retention.*, as far as they end at or below `copied_end`. On
// a full disk it deletes all of those. An active segment that is due is rolled, so that it can be
// copied, but only after it has been written for `roll_ms`: records with old timestamps are due at
// once. The rules of plog_apply_retention() hold. [disk]
must_check enum err plog_offload(struct plog *log, int64_t copied_end, bool is_full,
                                 int64_t roll_ms, struct wall now);
// Makes the start durable if a crash would set it back into the bucket, whose segments below the
// start are about to be deleted. [disk]
void plog_save_remote_start(struct plog *log);

// The closed segments from the one on that has a given offset.
struct plog_backlog {
    int64_t segments, bytes;
    // Of the first one, if there is any.
    int64_t end;
    int64_t age_ms;       // of its newest record, or of its file if that record is in the future
    int64_t bytes_behind; // in all later segments
};

must_check enum err plog_backlog_of(struct plog *log, int64_t offset, struct wall now,
                                    struct plog_backlog *b); // [cache]

// A closed segment, with all that the bucket needs. It stays readable whatever happens to the log.
struct plog_closed {
    int64_t base, end;
    int64_t max_ms;
    uint64_t size;
    bool is_damaged; // it may lack records
    // An index that is missing or cannot be trusted is NULL. The snapshot is the one at `end`.
    struct plog_file *files[PLOG_KINDS];
    struct plog_epochs epochs; // of its offsets; at least one
};

// Opens the segment that has this offset. ERR_NOTFOUND: there is none, or it does not end at or
// below `limit`. [disk]
must_check enum err plog_closed_open(struct plog *log, int64_t offset, int64_t limit,
                                     struct plog_closed *c);
// Appends one of the files to *to. Any thread. [disk]
must_check enum err plog_closed_load(const struct plog_closed *c, enum plog_kind kind,
                                     struct buf *to);
void plog_closed_fini(struct plog_closed *c); // any thread [cache]
// The segment with this base has a damaged batch: see plog_state.damaged. [memory]
void plog_closed_report(struct plog *log, int64_t base);

// plog_each_aborted() for transactions that begin below `to`, and whose markers are at or above
// `from`. OFFSET_MOVED_TO_TIERED_STORAGE: `from` is no longer on the disk. [cache]
int16_t plog_each_aborted_since(struct plog *log, int64_t from, int64_t to,
                                void (*each)(void *ctx, int64_t producer_id, int64_t first_offset),
                                void *ctx);

// Empties the log, which goes on at `end`. The records from `start` to there are in the bucket.
// `epochs` are theirs, and `producers` is the snapshot at `end`. After a crash in this call, the
// log is as before, or it is empty and ends at `start`. ERR_CORRUPT: the snapshot is damaged, and
// nothing has changed. No sync may be running. [disk]
must_check enum err plog_continue_at(struct plog *log, const struct kremoval *r, int64_t end,
                                     const struct plog_epochs *epochs, struct slice producers);
