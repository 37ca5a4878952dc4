// SPDX-License-Identifier: Apache-2.0
//
// Many deadlines for the one timer of env. A struct ktimer is part of whatever waits; the heap
// points to those that are set.
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/mtime.h"

struct ktimer {
    struct mono at;
    size_t place;              // in the heap, from 1; 0: not set
    void (*fire)(void *owner); // on the loop
    int kind;                  // instead of `fire` in the pure cores, which never call back
    void *owner;
};

struct ktimers {
    struct ktimer **heap; // heap[0] is not used
    size_t n, cap;
};

void ktimers_fini(struct ktimers *t);
void ktimers_set(struct ktimers *t, struct ktimer *x, struct mono at); // x may be set already
void ktimers_clear(struct ktimers *t, struct ktimer *x);               // x need not be set
// Removes and returns the earliest timer that is due. NULL: there is none.
struct ktimer *ktimers_due(struct ktimers *t, struct mono now);
// The next deadline. False: there is none.
bool ktimers_next(const struct ktimers *t, struct mono *at);
