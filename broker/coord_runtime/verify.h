// SPDX-License-Identifier: Apache-2.0
//
// An operation that verifies with the coordinator of a transaction that partitions belong to it.
// replica/txn_guard.h says why, and remembers the result.
#pragma once

#include "base/err.h"
#include "base/slice.h"

struct kcoordinators;

struct kquestion_part {
    struct slice topic;
    int32_t partition;
    int16_t error;   // the answer; NONE: it may write there
    uint64_t number; // private
};

struct kquestion {
    struct slice transactional_id;
    int64_t producer_id;
    int16_t epoch;
    struct kquestion_part *parts;
    int32_t parts_n;
    void (*done)(struct kquestion *q);
    void *owner;
};

// Sorts the parts and drops repeated ones. Otherwise *q, with all that it points to, stays as it is
// until the call of `done`. False: the parts have their results, and `done` is not called.
must_check bool kquestion_ask(struct kcoordinators *rt, struct kquestion *q);
// NULL: it was not asked.
struct kquestion_part *kquestion_find(const struct kquestion *q, struct slice topic,
                                      int32_t partition);
