// SPDX-License-Identifier: Apache-2.0
//
// struct plog_scrub: verifies one segment, and repairs it if it is damaged. The repair writes a new
// segment from the intact batches and those of other replicas, and swaps it in as compaction does.
// Offsets that no replica has stay a hole: the new segment has a batch with a wrong checksum there.
// A trial comes first, which writes nothing, and ends the repair if no hole can be made smaller.
//
//   begin -> verify ... -> report -> copy ... -> end
//                            |        |    ^
//                            v        v    |
//                           end     offer, skip or give up
//
// The calls that take the log belong to its thread. The others may run beside the log's calls. If
// the segment is truncated, compacted or deleted meanwhile, the scrub is stale and has no effect.
#pragma once

#include "broker/storage/log/swap.h"
#include "broker/storage/scrub/indexes.h"
#include "broker/storage/scrub/sieve.h"

struct plog_scrub {
    struct plog_sieve sieve; // its `flaw` says whether the segment needs a repair
    struct plog_indexes indexes;
    char *path;
    uint64_t ticket; // see plog_segment.ticket
    int64_t start, high_watermark, index_interval_bytes;
    bool is_active, is_compacted, is_cleaned, has_begun; // the third: compaction has seen it
    enum err err; // ERR_NOTFOUND: it is stale. ERR_BUSY: a compaction or another repair runs

    // The verification.
    struct plog_holes holes;
    struct plog_hole compared; // the committed offsets
    uint64_t digest;           // of their batches
    int64_t intact_bytes;

    // The repair.
    bool repairs, is_trial;
    size_t tried;            // of the holes
    struct plog_hole wanted; // from other replicas; empty: the copy can go on
    struct plog_segment copy;
    struct plog_file *file;
    struct buf out;
    int64_t copied_to;         // the offset after the last batch of the copy
    int64_t kept_bytes;        // of the segment's own batches in the copy
    bool is_done, is_complete; // the second: and the copy is to replace the segment
    bool has_aborts, has_gained;
    int64_t fetched, given_up;    // offsets
    struct plog_holes left;       // all that was skipped
    struct plog_hole skipped;     // and is not in the copy yet
    struct plog_hole lost;        // around all that was given up
    uint64_t hole_at;             // the position of the present hole
    uint64_t aside_at, aside_end; // the damaged bytes that the copy has no place for
};

// Takes the segment with this offset, or else the first one. False: the log ends there. [cache]
bool plog_scrub_begin(struct plog *log, int64_t offset, struct plog_scrub *s);
// Does a part of the work. Returns whether more is left. [disk]
bool plog_scrub_verify(struct plog_scrub *s, size_t bytes, bool bypasses_cache);
// Tells the log which offsets cannot be read, and begins the repair if one is needed. No sync may
// be running. [disk]
void plog_scrub_report(struct plog *log, struct plog_scrub *s, struct wall now);
// Does a part of the repair, unless s->wanted has offsets. [disk]
void plog_scrub_copy(struct plog_scrub *s, size_t bytes);
// Takes an excerpt of another replica for s->wanted. False: it does not help. [disk]
bool plog_scrub_offer(struct plog_scrub *s, struct slice batches, int64_t until,
                      int32_t last_epoch);
// Leaves the wanted offsets below `until` as a hole. [memory]
void plog_scrub_skip(struct plog_scrub *s, int64_t until);
// Puts batches without records in the place of the wanted offsets below `until`. [disk]
void plog_scrub_give_up(struct plog_scrub *s, int64_t until);
// Swaps a complete copy in, stores the log's holes, and frees what *s holds. Returns whether the
// segment was replaced. No sync may be running if s->is_complete. [disk]
bool plog_scrub_end(struct plog *log, struct plog_scrub *s, struct wall now);
