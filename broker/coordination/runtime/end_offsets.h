// SPDX-License-Identifier: Apache-2.0
//
// struct kend_offsets: an operation that asks the leaders of partitions where their logs end, for
// the lag of groups. It does not retry. Kafka: PartitionMetadataClient.
#pragma once

#include "base/arena.h"
#include "base/err.h"

struct kcoordinators;

struct kend_offset {
    struct slice topic;
    int32_t partition;
    int64_t end;    // the result; -1 if the leader cannot be asked
    int32_t leader; // private
};

struct kend_offsets {
    struct kend_offset *parts;
    int32_t parts_n;
    void (*done)(struct kend_offsets *op);
    void *owner;
    int32_t requests; // private
};

// *op, its parts and `mem` must stay valid until `done`. Returns false if the parts already have
// their results; `done` is not called then.
must_check bool kend_offsets_begin(struct kcoordinators *rt, struct kend_offsets *op,
                                   struct arena *mem);
