// SPDX-License-Identifier: Apache-2.0
//
// The two indexes of a segment. Their entries are kept as the bytes of the file, in memory while
// the segment grows, and looked up in the file afterwards:
//   .index      int32 offset - base, int32 position: the last offset of a batch and where it begins
//   .timeindex  int64 timestamp, int32 offset - base: the greatest timestamp so far, and the last
//               offset of the first batch that has it
// Both ascend. There is an entry for one batch in some kilobytes, so a lookup gives a place before
// the wanted one, from where the batches are walked. Kafka preallocates these files and takes all
// that is in them for entries; this library writes no zeros at their end.
#pragma once

#include "env.h"

enum { PLOG_INDEX_ENTRY = 8, PLOG_TIMEINDEX_ENTRY = 12 };

struct plog_time {
    int64_t ms, offset; // -1, -1: none
};

// A built index in memory, or one in an open file.
struct plog_index {
    struct slice bytes;
    struct env *env; // NULL: in memory
    int fd;
    uint64_t size; // of the file
};

// An entry that does not fit in 32 bits is skipped. Before Kafka 2.0, compaction could make
// segments whose offsets are too far from their base; what lies there is found by walking from the
// last entry.
void plog_index_put(struct buf *b, int64_t base, int64_t offset, uint64_t position);
// The entry is skipped if the last entry has this timestamp or a later one.
void plog_index_put_time(struct buf *b, int64_t base, struct plog_time t);

// The position of the last entry whose offset is not above `offset`; 0: there is none.
must_check enum err plog_index_find(const struct plog_index *x, int64_t base, int64_t offset,
                                    uint64_t *position);
// The first entry whose position is above `position`; *offset is -1 if there is none.
must_check enum err plog_index_find_behind(const struct plog_index *x, int64_t base,
                                           uint64_t position, int64_t *offset, uint64_t *at);
// The position of the last entry; 0: there is none. ERR_CORRUPT: the index is cut or ends in zeros.
must_check enum err plog_index_last(const struct plog_index *x, uint64_t *position);
// The last entry whose timestamp is not above `ms`; -1, -1: there is none.
must_check enum err plog_index_find_time(const struct plog_index *x, int64_t base, int64_t ms,
                                         struct plog_time *t);
// The last entry of a time index.
must_check enum err plog_index_last_time(const struct plog_index *x, int64_t base,
                                         struct plog_time *t);
// Whole entries that ascend, the last of them within the segment: what a broker that stopped
// cleanly leaves behind.
bool plog_index_is_sound(struct slice bytes, uint64_t segment_size);
bool plog_timeindex_is_sound(struct slice bytes);
