// SPDX-License-Identifier: Apache-2.0
//
// struct kpurgatory: operations that wait for a condition. Its owner calls kpurgatory_check() after
// something has changed that they may wait for. Kafka: DelayedOperationPurgatory.
#pragma once

#include <sys/queue.h>

#include "broker/base/loop.h"

struct kdelayed {
    bool (*is_complete)(void *owner); // may also do the next part of the work
    void (*done)(void *owner);        // also after the timeout, and when the broker stops
    void *owner;

    struct kpurgatory *purgatory;
    TAILQ_ENTRY(kdelayed) link;
    struct ktimer timer;
};

struct kpurgatory {
    struct kloop *loop;
    TAILQ_HEAD(, kdelayed) all;
};

void kpurgatory_init(struct kpurgatory *p, struct kloop *loop);
// Completes the operations whose condition holds, or all if the loop is closing.
void kpurgatory_check(struct kpurgatory *p);

// timeout_ms -1: none. False: the condition holds or the loop is closing, and `done` is not called.
must_check bool kdelayed_begin(struct kpurgatory *p, struct kdelayed *d, int64_t timeout_ms);
void kdelayed_complete(struct kdelayed *d); // ends the wait early, and calls `done`
