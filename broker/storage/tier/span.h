// SPDX-License-Identifier: Apache-2.0
//
// Finds and checks batches in those parts of a segment that have come from the bucket.
//
// A damaged byte must not make a consumer jump, but a batch's checksum does not cover its offset.
// So a batch is served only if the next one begins above it. It is passed over only if the next one
// follows it without a gap, or else if its checksum is right. The checksum does not cover the
// leader epoch either, so that must be the one that the replica's log has for the offset.
#pragma once

#include "broker/storage/files/epochs.h"
#include "broker/wire/batch.h"

enum { KTIER_PIECES_MAX = 16 };

// Consecutive bytes of a segment, from position `at` on.
struct ktier_span {
    struct slice pieces[KTIER_PIECES_MAX];
    size_t pieces_n;
    uint64_t at, n;
    uint64_t size; // of the segment
    int64_t end;   // the offset behind the segment
    int32_t epoch; // the log's latest; a consumer would wait for a later one for ever
    // The log's epochs, which apply below `valid_end`. Those in the list of segments would not do:
    // the first one there also stands for earlier records of an unknown epoch.
    const struct plog_epoch *epochs;
    size_t epochs_n;
    int64_t valid_end;
};

// Where a search stands.
struct ktier_cursor {
    uint64_t at;  // a batch begins here
    int64_t next; // its first offset is not below this
    // Its last offset according to an index, or -1. It may also be that of a later batch, because a
    // follower of Kafka 3 makes one entry for all batches of a fetch.
    int64_t mark;
    uint64_t unchecked; // the size of the batch before it, if only its header was seen
    bool checks;        // the batch here needs its checksum checked before it is passed over
};

enum ktier_seek {
    KTIER_FOUND,     // the span has the whole batch at the cursor, and the offset of the next one
    KTIER_NEEDS,     // the span must have `need` bytes from the cursor on
    KTIER_ENDED,     // the segment has no further batch below `limit`
    KTIER_MISPLACED, // the mark is wrong
    KTIER_DAMAGED
};

struct ktier_wish {
    int64_t offset, limit;
    bool skips_markers; // the consumer's format has none
    bool keeps_empty;   // a follower needs the batches without records, too
    int64_t log_end;    // a consumer needs the one that ends here, to reach the end of the log
};

// Moves the cursor towards the first batch with records at or above the offset.
enum ktier_seek ktier_span_seek(const struct ktier_span *s, const struct ktier_wish *wish,
                                struct ktier_cursor *c, size_t *need);
// Moves the cursor past the sound batches that begin below the limit, up to `max` bytes or with
// `first_whole` at least one. For a consumer it stops at a later batch without records, which is
// left to the next search. False: the first is damaged.
must_check bool ktier_span_check(const struct ktier_span *s, const struct ktier_wish *wish,
                                 struct ktier_cursor *c, size_t max, bool first_whole);

// The span must have these n bytes. The piece is as many of them as lie together.
struct slice ktier_span_piece(const struct ktier_span *s, uint64_t at, size_t n);
void ktier_span_copy(const struct ktier_span *s, uint64_t at, uint8_t *to, size_t n);
