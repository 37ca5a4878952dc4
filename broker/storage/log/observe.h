// SPDX-License-Identifier: Apache-2.0
//
// The first step in opening a log: reads what plog_reconcile() needs, and writes nothing.
//
// After a clean stop the last segment is read from its last index entry on, and must end at the
// recovery point. In all other cases the segments from the recovery point on are walked, and the
// checksums above it are compared. Each older segment takes two short reads: it must have its
// indexes, and end with a whole batch. Only one that fails is walked, too.
#pragma once

#include "broker/storage/log/log.h"
#include "broker/storage/log/reconcile.h"

enum plog_reading {
    PLOG_READ_TAIL,     // its index files are sound
    PLOG_READ_INDEXED,  // it was walked, and has new indexes in memory
    PLOG_READ_UNINDEXED // its new indexes are still to be built, to bound the memory
};

struct plog_observed {
    struct plog_stored stored;
    struct plog_found found;
    struct plog_expected expected;
    enum plog_reading *readings; // for each segment
    size_t first_unsynced; // the first segment that is not known to be synced, or else the last one
    int64_t listed_below;  // the file of the epochs has all of them that begin below this offset
    int32_t first_epoch;   // of that file, if it is intact; otherwise -1
    bool lacks_first;      // the first segment stands for lost ones, and has no file yet
};

// Also fills log->segments and log->epochs. Only the last segment is left open. [disk]
must_check enum err plog_observe(struct plog *log, const struct plog_listing *files,
                                 struct plog_observed *o);
void plog_observed_fini(struct plog_observed *o);
// Builds the indexes of a segment that is PLOG_READ_UNINDEXED, and leaves it open. [disk]
must_check enum err plog_observe_again(struct plog *log, const struct plog_observed *o, size_t i);
// Builds the indexes of the active segment after a truncation. [disk]
must_check enum err plog_reindex_active(struct plog *log);
