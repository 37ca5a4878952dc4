// SPDX-License-Identifier: Apache-2.0
//
// A filler is a batch without a record or a time. It takes an offset whose record was deleted or
// compacted, where the log needs a batch: at its end, and at the beginning of a leader epoch.
#pragma once

#include "broker/storage/log/plog.h"

// A batch that makes every replica forget the producers. A follower then first deletes the records
// of its open transactions, if its leader has: see struct plog_origin.
void plog_put_forgetting(struct buf *to, int64_t offset, int32_t leader_epoch, int64_t ms);
void plog_put_filler(struct buf *to, int64_t offset, bool forgets);
bool plog_is_filler(const struct kbatch *b);
// The offset must not be below the log's end. [cache]
int16_t plog_append_filler(struct plog *log, int64_t offset, int32_t leader_epoch, struct wall now);
