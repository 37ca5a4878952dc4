// SPDX-License-Identifier: Apache-2.0
//
// struct kbudget: the memory that the requests and responses of all connections hold. net/memory.h
// describes what happens when it is short.
#pragma once

#include <stdbool.h>
#include <stddef.h>

#include "broker/limits.h"

enum { KBUDGET_SMALL = 64 * 1024 }; // bytes of a request or response that always passes

// The limits of memory in limits.h add up to about 3.3 GB. If the control group allows less than
// KLIMIT_FULL_MEMORY_MB, they all shrink in proportion. `memory_limit` is in bytes; 0: none.
static inline size_t kbudget_share(size_t memory_limit, size_t bytes)
{
    size_t mb = memory_limit >> 20;
    if (!memory_limit || mb >= KLIMIT_FULL_MEMORY_MB) {
        return bytes;
    }
    return bytes / KLIMIT_FULL_MEMORY_MB *
           (mb > KLIMIT_LEAST_MEMORY_MB ? mb : KLIMIT_LEAST_MEMORY_MB);
}

struct kbudget {
    size_t memory_limit;        // for kbudget_share()
    size_t requests, responses; // bytes
    size_t reads;               // bytes that the consumers' reads under way may copy into memory
    _Atomic size_t excess;      // bytes that they have copied beyond that; jobs add to it
    bool requests_full;
};

static inline size_t kbudget_responses_max(const struct kbudget *budget)
{
    return kbudget_share(budget->memory_limit, KLIMIT_RESPONSES_BYTES);
}

static inline bool kbudget_responses_are_short(const struct kbudget *budget)
{
    return budget->responses > kbudget_responses_max(budget) / 2;
}
