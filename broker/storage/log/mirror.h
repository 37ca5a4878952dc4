// SPDX-License-Identifier: Apache-2.0
//
// The log of a leader that copies a partition of another cluster (docs/decisions/0050).
#pragma once

#include "broker/storage/log/plog.h"

// Appends batches at their own offsets, up to the first one that plog_validate_foreign() refuses.
// They get this leader's epoch, and those outside transactions lose their producer. If the epoch
// would begin with a gap, a filler comes first. CONCURRENT_TRANSACTIONS: a batch would forget a
// transaction that still has records in the log. Messages of formats 0 and 1 have no place for an
// epoch, so each becomes a batch. [cache]
void plog_append_mirrored(struct plog *log, struct plog_validator *v, uint8_t *batches, size_t n,
                          int32_t leader_epoch, struct wall now, struct plog_appended *r);
// If the log has transactions, it aborts the open ones, and appends a batch that makes every
// replica forget the producers. These batches have the time `stamp_ms`, by which a repeated call
// knows them. r->base_offset is where they begin, and r->last_offset is the log's last one. [disk]
void plog_end_mirror(struct plog *log, int64_t stamp_ms, int32_t leader_epoch,
                     struct plog_appended *r);
// When the last record was written. [cache]
must_check enum err plog_written_at(struct plog *log, struct wall *at);
