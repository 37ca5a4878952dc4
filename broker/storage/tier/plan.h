// SPDX-License-Identifier: Apache-2.0
//
// What the leader of a tiered partition copies and deletes, and where an empty follower begins.
// These functions are pure. The list must be loaded: an unknown one is not an empty one.
// Kafka: RemoteLogManager.RLMCopyTask and RLMExpirationTask.
#pragma once

#include "broker/storage/tier/list.h"

// The settings of a topic. -1: no limit.
struct ktier_policy {
    int64_t retention_bytes, retention_ms; // of both tiers together
    int64_t lag_bytes, lag_ms;             // a copy waits until one of them is reached
};

// The value of local.retention.bytes or .ms, where -2 stands for the retention of both tiers.
static inline int64_t ktier_local_retention(int64_t local, int64_t total)
{
    return local == -2 ? total : local;
}

// A replica at one moment.
struct ktier_replica {
    const struct ktier_list *list;
    const struct plog_epochs *epochs;
    int32_t leader_epoch;
    int64_t start, local_start, high_watermark;
    int64_t local_bytes;
    int64_t now_ms;
};

// The bucket has all local records below this offset, so their segments may go.
int64_t ktier_copied_end(const struct ktier_replica *r);
// The last offset that has reached the bucket, even if the log begins behind it. -1: none.
int64_t ktier_last_copied(const struct ktier_replica *r);
// Whether the leader may write and delete: no later leader has.
bool ktier_is_current(const struct ktier_replica *r);
bool ktier_copy_is_due(const struct ktier_policy *policy, int64_t age_ms, int64_t bytes_behind);

// The log start offset after retention and the deletions that the list knows of. Retention stops at
// the local start, from where the log's own goes on. A segment counts once, if it is copied.
int64_t ktier_expire(const struct ktier_replica *r, const struct ktier_policy *policy);
// `start`, or -1 if it must not replace the one that an earlier leader has recorded. After a crash
// has set the replicas' start back, only that record explains why the first segments are gone.
int64_t ktier_start_to_record(const struct ktier_replica *r, int64_t start);
// The first offset from the start on that is in the bucket or on the disk.
int64_t ktier_first_kept(const struct ktier_replica *r);
// The first offset from the start on that is neither in the bucket nor on the disk. -1: none.
int64_t ktier_find_hole(const struct ktier_replica *r);

// The first segment from the start on that may have a record which is not older than `ms`, with the
// offsets that it adds. NULL: there is none up to *from, which is the local start or a hole.
const struct ktier_segment *ktier_find_time(const struct ktier_replica *r, int64_t ms,
                                            int64_t *from, int64_t *end);
int64_t ktier_max_time(const struct ktier_replica *r); // of those segments; -1: none

struct ktier_waste {
    int64_t deleted_end; // all in-sync replicas begin here or later
    int64_t held_from;   // restore points may need the segments that end above it
    bool is_all;         // tiering is off, and no in-sync replica needs the bucket
    const uint8_t *kept; // the id of the copy in progress, or NULL
};

// The offset up to which other segments have those records of this one that anybody may need.
int64_t ktier_replaced_end(const struct ktier_replica *r, const struct ktier_waste *w,
                           const struct ktier_segment *s);
// Finds up to `max` segments whose objects can be deleted, and returns their number.
size_t ktier_find_waste(const struct ktier_replica *r, const struct ktier_waste *w,
                        const struct ktier_segment **found, size_t max);

// The segment behind which an empty follower goes on: the first that reaches `offset`, or with
// `is_last` the last. It may be of a lost history, which the leader then says. So `skipped` of them
// are left out. When all of them have been, those that end below `offset` follow, from the last one
// backwards. A segment that goes on behind `cut` in an earlier epoch is known to be lost, and is
// never chosen. NULL: there is none.
const struct ktier_segment *ktier_choose_base(const struct ktier_list *l, int64_t offset,
                                              int32_t leader_epoch, struct plog_epoch cut,
                                              bool is_last, size_t skipped);
// Whether the leader must read the bucket for a follower at `offset`, because no segment takes that
// follower further. This is so if the leader's log has lost its end in the middle of a segment. The
// state of the producers was copied only for the end of that segment.
bool ktier_lacks_base(const struct ktier_replica *r, int64_t offset);
