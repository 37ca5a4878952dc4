// SPDX-License-Identifier: Apache-2.0
//
// The file .txnindex of a segment lists the transactions that were aborted by a marker in it, so
// that consumers can skip their records. It exists only if there was one. Its entries are in the
// order of the markers, so a reader finds its place by a binary search.
#pragma once

#include "broker/storage/log/log.h"

void plog_aborted_add(struct plog_aborted_list *l, struct plog_aborted a);
// Adds the entries of a segment. A missing file is no error.
must_check enum err plog_txnindex_load(struct env *env, const char *dir, int64_t segment_base,
                                       struct plog_aborted_list *l);
void plog_txnindex_decode(struct slice entries, struct plog_aborted_list *l); // adds them
struct plog_aborted plog_txnindex_entry(const uint8_t *entry);
void plog_txnindex_encode(struct buf *b, const struct plog_aborted *a);

// Notes that the segment with this offset has an index, whose markers are not behind the offset.
void plog_txnindex_mark(struct plog *log, int64_t offset);
bool plog_txnindex_exists(const struct plog *log, size_t segment);
// Whether a transaction may have been aborted by a marker at this offset or behind it.
bool plog_aborts_reach(const struct plog *log, int64_t offset);
void plog_txnindex_forget_below(struct plog *log, int64_t offset); // their segments are gone

// Applies a stored control batch, which ends its producer's transaction. An aborted transaction is
// added to log->unindexed_aborts, unless the index has it already (`listed`).
void plog_txn_end(struct plog *log, const struct kbatch *b, bool listed);
// Moves log->unindexed_aborts into the index of the segment with this base.
must_check enum err plog_txnindex_write(struct plog *log, int64_t segment_base);
// For a tiered log without a snapshot at its first segment. Opens the aborted transactions that
// began before that segment in log->producers, which is empty. Only the indexes still know them.
must_check enum err plog_txnindex_reopen(struct plog *log);
// At opening: writes the lost indexes of the first n segments, which do not include the active one.
must_check enum err plog_txnindex_restore(struct plog *log, size_t n);
