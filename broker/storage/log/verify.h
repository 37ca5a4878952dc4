// SPDX-License-Identifier: Apache-2.0
//
// What recovery checks in the segments that were synced: that each one ends with a whole batch,
// that the next one begins there, and that the files beside it exist. That takes two short reads
// for each segment. Only a segment that fails is read as a whole, and its indexes are built again.
//
// Missing records are reported (plog_state.damaged), and the log goes on with the next segment.
#pragma once

#include "broker/storage/log/log.h"

// Checks the first n segments, which do not include the active one.
must_check enum err plog_verify(struct plog *log, size_t n);

// Whether the end of segment i, whose records end before `next`, may be as its writer has left it.
bool plog_gap_is_explained(const struct plog *log, size_t i, int64_t next);
// Segment i, which is not the last one, is open and was walked by plog_rebuild(). Keeps what lies
// behind `good` aside, reports missing records, writes the indexes and closes it.
must_check enum err plog_keep_rebuilt(struct plog *log, size_t i, uint64_t good, int64_t next);
void plog_report_hole(struct plog *log, size_t i, int64_t next);
