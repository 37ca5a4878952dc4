// SPDX-License-Identifier: Apache-2.0
//
// Deletes the folders of a topic whose logs are not open. A name can have been used again, so only
// the id in partition.metadata decides. The functions run on the thread that opens logs.
#pragma once

#include "broker/storage/log/plog.h"
#include "broker/storage/log/removal.h"

// Deletes the partition's folder, unless its log is open or belongs to another topic.
must_check enum err plog_purge(struct plog_dir *d, const struct plog_id *id,
                               enum kremoval_reason reason, bool *was_there);
// Deletes the folders of deleted topics that have been renamed to -stray.
must_check enum err plog_purge_strays(struct plog_dir *d,
                                      bool (*is_deleted)(void *ctx, const uint8_t topic_id[16]),
                                      void *ctx);
