// SPDX-License-Identifier: Apache-2.0
//
// What the searches with generated requests share: they count allocated bytes, measure CPU time,
// and name the present request when the program aborts or is stuck. A program that uses this file
// is linked with --wrap for the functions of the allocator.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/buf.h"

// A loop may pause for 100 ms of CPU time, or on a slow machine for as long as that takes just now
// to sort a million numbers. With sanitizers or an emulator only a cost of the wrong order counts.
bool search_is_too_long(int64_t pause_ms);

struct search_heap {
    int64_t now, peak; // bytes
    int64_t fatal;     // so many end the program, before the machine suffers
};

extern struct search_heap *search_heap; // counts what is allocated and freed; NULL: nobody does
extern struct buf search_what;          // the present request, in words

int64_t search_cpu_ns(void);
// The number in an environment variable.
uint64_t search_number(const char *variable, uint64_t otherwise);
// Call it when search_what has changed. An abort prints those words, and so does the end of a
// program that uses half a minute of CPU time before the next call. With REEVE_TRACE they are
// printed at once.
void search_begin(void);
