// SPDX-License-Identifier: Apache-2.0
//
// Deletes the folders of a topic whose logs are not open. A name can have been used again, so only
// the id in partition.metadata decides. The functions run on the thread that opens logs.
#pragma once

#include "broker/storage/folders/trash.h"

// Disposes of the partition's folder, unless its log is open or belongs to another topic.
must_check enum err plog_purge(struct plog_disposal how, const struct plog_id *id,
                               enum kremoval_reason reason, bool *was_there);
// The same for the folders of deleted topics that have been renamed to -stray. `is_deleted` sets
// the topic's period and its name, which a stray may have only in part.
typedef bool plog_deletion_fn(void *ctx, struct plog_id *id, int64_t *period_ms);
must_check enum err plog_purge_strays(struct plog_disposal how, plog_deletion_fn *is_deleted,
                                      void *ctx);
