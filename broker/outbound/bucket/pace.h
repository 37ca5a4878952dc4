// SPDX-License-Identifier: Apache-2.0
//
// struct kpace: keeps the uploads of all threads together within one rate. They take turns piece by
// piece, in the order in which they ask. After a rest, the bytes of one second pass at once.
#pragma once

#include <pthread.h>

#include "env.h"

struct kpace {
    _Atomic int64_t rate; // bytes per second; INT64_MAX: no limit. Any thread may change it.

    pthread_mutex_t lock;  // guards the rest, and is never held during a pause
    double asked, granted; // bytes since the start
    struct mono at;        // of `granted`
};

void kpace_init(struct kpace *p);
void kpace_fini(struct kpace *p);
// Waits until n more bytes may go. False: *cancel was set meanwhile.
bool kpace_wait(struct kpace *p, struct env *env, size_t n, const _Atomic bool *cancel);
// Waits for a time, with the same result.
bool kpace_pause(struct env *env, int32_t ms, const _Atomic bool *cancel);
