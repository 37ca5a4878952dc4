// SPDX-License-Identifier: Apache-2.0
//
// An operation that verifies with the coordinator of a transaction that partitions belong to it.
// replica/txn_guard.h says why, and remembers the result.
#pragma once

#include "base/err.h"
#include "base/slice.h"

struct kcoordinators;

struct kverification_part {
    struct slice topic;
    int32_t partition;
    int16_t error;   // the answer; NONE: it may write there
    uint64_t number; // private
};

struct kverification {
    struct slice transactional_id;
    int64_t producer_id;
    int16_t epoch;
    struct kverification_part *parts;
    int32_t parts_n;
    void (*done)(struct kverification *q);
    void *owner;
};

// Sorts the parts and drops repeated ones. Otherwise *q, with all that it points to, stays as it is
// until the call of `done`. False: the parts have their results, and `done` is not called.
must_check bool kverification_begin(struct kcoordinators *rt, struct kverification *q);
// NULL: it was not asked.
struct kverification_part *kverification_find(const struct kverification *q, struct slice topic,
                                              int32_t partition);
