// SPDX-License-Identifier: Apache-2.0
//
// struct knotices: makes events of the notices of logs (broker/storage/log/notice.h). A job writes
// the line of the log at once, and leaves the event for the loop, which passes it to the timeline.
#pragma once

#include <stddef.h>

struct kstore;

struct knotices {
    struct knotice *_Atomic latest; // of those that wait for the loop
    _Atomic size_t n;
};

void knotices_init(struct kstore *s);
void knotices_fini(struct kstore *s);
void knotices_turn(struct kstore *s);
