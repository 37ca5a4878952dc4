// SPDX-License-Identifier: Apache-2.0
//
// The position of a group in a partition, and the ListOffsets requests that measure it.
#pragma once

#include "broker/operate/manage/manage.h"

// A number that is unknown is -1.
struct kmanage_position {
    struct slice topic;
    int32_t partition;
    int32_t member; // the index of the first member that has the partition; -1: none
    int64_t offset; // the committed one, or the start offset of a share group
    int64_t start_offset, end_offset; // of the log; the end is the high watermark
    int64_t lag;
    struct slice metadata;   // of the commit
    struct kfailure failure; // why the lag is unknown; none if nothing has been committed

    // See lag_time.h.
    int64_t lag_ms;
    int64_t unread_offset;        // of the record that is so old
    struct kfailure time_failure; // why lag_ms is unknown
};

// The lag of a group in one topic.
struct kmanage_topic_lag {
    struct slice topic;
    int32_t partitions;
    int64_t lag, lag_ms;          // the sum and the maximum of what is known
    bool is_partial;              // a position has a failure, so the lag may be higher
    struct kfailure time_failure; // why lag_ms may be higher
};

struct kmanage_position kmanage_position_of(struct slice topic, int32_t partition);
int kmanage_position_compare(const void *a, const void *b); // by topic and partition
// Fills in the failure from a code that a node has given for the partition, unless it has one.
void kmanage_position_check(struct ktask *t, struct kmanage_position *p, int16_t code,
                            struct slice message);

enum { KMANAGE_LATEST = -1, KMANAGE_EARLIEST = -2 };

// Asks the leaders for the offsets at a time. A partition that occurs twice is requested once. `v`
// is sorted by this call, and stays valid until the results are read in the next stage.
struct kmanage_lookup *kmanage_lookup_send(struct ktask *t, struct kmanage_position **v, int32_t n,
                                           int64_t time_ms);
// The offset for v[i]. -1: no record is that late, or v[i] has got a failure.
int64_t kmanage_lookup_get(struct kmanage_lookup *l, int32_t i);
