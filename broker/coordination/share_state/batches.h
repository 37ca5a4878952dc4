// SPDX-License-Identifier: Apache-2.0
//
// struct kshare_batches: the delivery states of ranges of offsets, in their shortest form: sorted,
// without overlaps, and with equal neighbours joined. Kafka: PersisterStateBatchCombiner.
#pragma once

#include "broker/wire/kmsg.h"

struct kshare_batches {
    struct share_state_batch *v;
    int32_t n;
};

// Returns the shortest form of any batches, in the arena. Those without an offset are dropped.
struct kshare_batches kshare_batches_of(struct arena *mem, const struct share_state_batch *v,
                                        int32_t n);
// Returns the offsets from `start` on that a or b has, in the arena. Where both have one, the
// higher delivery count wins, and then the higher state.
struct kshare_batches kshare_batches_merge(struct arena *mem, struct kshare_batches a,
                                           struct kshare_batches b, int64_t start);
// Returns the parts of the batches that lie below `end`.
struct kshare_batches kshare_batches_below(struct arena *mem, struct kshare_batches a, int64_t end);
// Counts the records that are acknowledged or archived. No batch may end at INT64_MAX.
int32_t kshare_batches_complete(struct kshare_batches a);
