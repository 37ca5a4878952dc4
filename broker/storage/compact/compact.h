// SPDX-License-Identifier: Apache-2.0
//
// Compaction of a topic with cleanup.policy=compact. Of each key only the last record stays. It
// takes segments that are synced, below the high watermark and not the active one, so flush a log
// now and then. Only plog_compact_run() may run beside the log's other calls, on any thread.
#pragma once

#include "broker/storage/log/plog.h"

struct plog_compaction;

// The share of the compactable bytes that is not compacted yet; 0 if the last compaction failed a
// short time ago. *is_due: by min.cleanable.dirty.ratio and the two lags. Only segments that end at
// `limit` or below count. [cache]
double plog_dirty_ratio(struct plog *log, int64_t limit, struct wall now, bool *is_due);
// Returns NULL if none is due.
struct plog_compaction *plog_compact_begin(struct plog *log, int64_t limit, struct wall now);
int64_t plog_compact_reach(const struct plog_compaction *c); // it uses the records below [memory]
// Does a part of the work, which ends when this many bytes were read. False: all is done, or it has
// failed. [disk]
bool plog_compact_run(struct plog_compaction *c, size_t bytes);
// Between two parts: puts the new segments that are complete in the place of the old ones, so that
// the disk need not hold the whole log twice. Readers of the old ones are not disturbed. [disk]
void plog_compact_swap(struct plog_compaction *c);
bool plog_compact_can_swap(const struct plog_compaction *c); // a segment is complete [memory]
// Swaps in the remaining segments and frees *c. Nothing more changes if the work is not complete or
// the log was cut meanwhile. [disk]
must_check enum err plog_compact_end(struct plog_compaction **c);

// Moves the records of the open transactions to files *.aside, and removes aborted ones beside
// them, with any policy. The transactions stay open. ERR_BUSY: a sync or a compaction is running,
// or the last compaction failed a short time ago. [disk]
must_check enum err plog_compact_open_txns(struct plog *log, struct wall now);
