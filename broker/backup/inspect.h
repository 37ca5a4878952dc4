// SPDX-License-Identifier: Apache-2.0
//
// Checks objects in the bucket. The calls block like those of the bucket, and have its errors.
// After a fault of an object, call->why names it.
#pragma once

#include "broker/outbound/bucket/bucket.h"
#include "broker/replication/backup/state.h"
#include "broker/storage/tier/record.h"

// Checks the manifest, the indexes and the length of the log. With `reads`, it also checks each
// batch of the log.
must_check enum err kinspect_segment(struct kbucket_call *call, const char *prefix,
                                     const struct ktier_record *segment, bool reads);
// Checks that an object reaches to the end of its piece, and with `reads` its checksum.
must_check enum err kinspect_piece(struct kbucket_call *call, const char *name,
                                   const struct kbackup_piece *piece, bool reads);

static inline bool kinspect_is_fault(enum err e)
{
    return e == ERR_NOTFOUND || e == ERR_CORRUPT || e == ERR_MALFORMED;
}
