// SPDX-License-Identifier: Apache-2.0
//
// Truncation that destroys nothing. The batches that leave the log stay in its folder, in files
// named as in aside.h, or <offset>.log.damaged-<offset of the damage> during a repair. Neither this
// broker nor Kafka reads them, and they are deleted with the replica. All calls wait for the disk.
#pragma once

#include "broker/storage/log/plog.h"

// Precedes a truncation that is on purpose. After a crash, a checkpointed high watermark above it
// would count the cut records as lost, or new ones as committed.
must_check enum err plog_uncommit_from(struct plog *log, int64_t offset);
// As plog_truncate(). is_unclean: the files get PLOG_ASIDE_UNCLEAN. ERR_NOSPACE: the log has not
// changed.
must_check enum err plog_salvage_from(struct plog *log, int64_t offset, bool is_unclean);
// The same from the log's start or the base of a damaged segment on, which copies nothing.
// ERR_EXISTS: this was done before for the same damage, and the log has not changed.
must_check enum err plog_salvage_damaged(struct plog *log, int64_t offset, int64_t damaged);
// Deletes the files that were set aside for this damage.
must_check enum err plog_salvage_drop(struct plog *log, int64_t damaged);
