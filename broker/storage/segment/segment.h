// SPDX-License-Identifier: Apache-2.0
//
// struct plog_segment: a .log file and its two indexes. Only the last segment of a log, the active
// one, grows. Its indexes are built in memory and written when it stops growing, or at a clean
// stop; after a crash they are built again from the batches. The other segments keep only metadata
// in memory: their files are opened for each read.
#pragma once

#include "broker/storage/files/names.h"
#include "broker/storage/segment/index.h"
#include "broker/storage/segment/walk.h"

struct plog_segment {
    int64_t base;
    uint64_t size;             // of the .log file
    int64_t first_ms;          // of its first batch, for segment.ms; -1: none, or not known
    struct wall modified;      // of the .log file; 0: not known
    struct plog_file *written; // not synced yet; NULL: this program has not written to it
    struct plog_time latest;   // greatest timestamp, and the last offset of its first batch
    bool latest_known;         // if not, `latest` is that of the last batches
    bool times_damaged;        // the time index does not agree with the batches, and is not used

    // Tells a scrub that its segment is still the same. 0: none has seen this content.
    uint64_t ticket;
    struct wall verified; // by the last scrub

    // What recovery has found in the folder.
    bool aborts_damaged; // the .txnindex file has a part of an entry
    unsigned found;      // a bit for each enum plog_kind

    // Only for the active segment.
    struct plog_file *file;
    struct buf index, times;
    uint64_t unindexed; // bytes since the last index entry
};

void plog_segment_fini(struct plog_segment *s);

// Opens the .log file of the active segment, or creates it. Does nothing if the file is open.
must_check enum err plog_segment_open(struct plog_segment *s, struct env *env, const char *dir,
                                      bool create);
// Returns a reference to the .log file of any segment, for reading. The caller drops it.
must_check enum err plog_segment_file(const struct plog_segment *s, struct env *env,
                                      const char *dir, struct plog_file **f);

// Updates the size and the indexes for a batch that was appended at position `at`.
void plog_segment_note(struct plog_segment *s, const struct kbatch *b, uint64_t at,
                       int64_t interval_bytes);
// Writes both indexes, the last timestamp included, without a sync.
must_check enum err plog_segment_write_indexes(struct plog_segment *s, struct env *env,
                                               const char *dir);

// The last batches of a segment, from its last index entry on.
struct plog_tail {
    int64_t next;         // the offset behind them
    int32_t leader_epoch; // of the last one; -1: none
    struct plog_time latest;
    uint64_t bytes;
};

// Whether a batch at position `at` can follow the offsets below `next` in a segment that ends
// before `limit`.
bool plog_batch_follows(const struct kbatch *b, uint64_t at, int64_t next, int64_t limit);
// An error of plog_walk_is_damage(): the segment or its index is damaged.
must_check enum err plog_segment_tail(const struct plog_segment *s, struct env *env,
                                      const char *dir, int64_t limit, struct plog_tail *t);
// Makes an open segment active again with the indexes from its files. Errors as above.
must_check enum err plog_segment_resume(struct plog_segment *s, struct env *env, const char *dir,
                                        struct plog_tail *t);
// Releases the file and the indexes that only an active segment needs.
void plog_segment_retire(struct plog_segment *s);

// Loads s->latest if it is not known.
must_check enum err plog_segment_latest(struct plog_segment *s, struct env *env, const char *dir);
// How old the segment is: its greatest timestamp, or, if it has none, when its file was last
// written. Kafka: LogSegment.largestTimestamp
must_check enum err plog_segment_time(struct plog_segment *s, struct env *env, const char *dir,
                                      int64_t *ms);
// The same by its first batch.
must_check enum err plog_segment_first_time(struct plog_segment *s, struct env *env,
                                            const char *dir, int64_t *ms);

// An index, in memory or in its file. A missing file counts as empty: then all is found by walking.
must_check enum err plog_segment_index(const struct plog_segment *s, struct env *env,
                                       const char *dir, enum plog_kind kind, struct plog_index *x);
void plog_index_close(struct plog_index *x); // also accepts an index in memory
// Walks from `from`, a place given by an index, to the first batch whose last offset is not below
// `offset`. ERR_NOTFOUND: all are below.
must_check enum err plog_segment_walk(struct plog_file *f, uint64_t size, uint64_t from,
                                      int64_t offset, uint64_t *at, struct kbatch *b);
// Where the first batch begins whose last offset is not below `offset`, and the batch's header.
// ERR_NOTFOUND: all are below.
must_check enum err plog_segment_find(struct plog_segment *s, struct plog_file *f, const char *dir,
                                      int64_t offset, uint64_t *at, struct kbatch *b);
// A position from where the first batch with a timestamp >= ms is found by walking on.
must_check enum err plog_segment_find_time(struct plog_segment *s, struct plog_file *f,
                                           const char *dir, int64_t ms, uint64_t *at);
