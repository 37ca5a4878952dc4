// SPDX-License-Identifier: Apache-2.0
//
// struct plog_indexes: checks the three indexes of a closed segment against its batches, and works
// out its transaction index. Offset and time indexes differ between programs and settings, so each
// entry is checked by itself. Any thread. [disk]
#pragma once

#include "broker/storage/log/log.h"

struct plog_indexes {
    int64_t base;
    struct buf offsets, times, aborts;      // the files
    size_t offsets_at, times_at, aborts_at; // their next entries
    int64_t latest_ms;
    int64_t next; // the offset after the last batch
    bool is_wrong, has_wrong_abort, has_bad_snapshot;
    struct plog_producers open; // the transactions
    struct buf found;           // the entries for the markers so far
    // The transactions before the segment are known, and it has all batches that it ever had.
    bool is_exact;
};

// An error says nothing about the files.
must_check enum err plog_indexes_init(struct plog_indexes *x, struct env *env, const char *dir,
                                      int64_t base);
void plog_indexes_fini(struct plog_indexes *x);
void plog_indexes_note(struct plog_indexes *x, const struct kbatch *b, uint64_t at);
// These two follow the last batch.
bool plog_indexes_are_right(const struct plog_indexes *x);
void plog_indexes_put_aborts(const struct plog_indexes *x, struct buf *to);

// For whoever acts on a transaction index for good, because it has no checksum. Replaces its
// content in *aborts by the entries that the first `size` bytes of the segment show, if those are
// intact. If they do not tell everything, it only corrects what they contradict.
void plog_indexes_derive_aborts(struct env *env, const char *dir, int64_t base, uint64_t size,
                                struct buf *aborts);
