// SPDX-License-Identifier: Apache-2.0
//
// struct kbudget: the memory that the requests and responses of all connections hold. net/memory.h
// describes what happens when it is short.
#pragma once

#include <stdbool.h>
#include <stddef.h>

#include "broker/limits.h"

enum { KBUDGET_SMALL = 64 * 1024 }; // bytes of a request or response that always passes

struct kbudget {
    size_t requests, responses; // bytes
    size_t reads;               // bytes that the consumers' reads under way may copy into memory
    _Atomic size_t excess;      // bytes that they have copied beyond that; jobs add to it
    bool requests_full;
};

static inline bool kbudget_responses_are_short(const struct kbudget *budget)
{
    return budget->responses > KLIMIT_RESPONSES_BYTES / 2;
}
