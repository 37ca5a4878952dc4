// SPDX-License-Identifier: Apache-2.0
//
// Markers, which end a transaction in the partitions that are led here.
#pragma once

#include "broker/base/timers.h"
#include "broker/server/replica.h"

struct kmarkers;

struct kmarkers_part {
    struct kpart_producer waits; // first
    struct kmarkers *of;
    struct kwork *work; // NULL: there is no such partition here
    int16_t error;      // the result
};

struct kmarkers {
    struct ktask task;
    struct arena mem;
    struct kmarkers_part *parts; // in the order of kmarkers_add()
    int32_t n, left;
    struct ktimer timer;
    // All have a result. *m is freed afterwards.
    void (*done)(struct kbroker *b, struct kmarkers *m);
    void *owner;
};

struct kmarkers *kmarkers_new(int32_t most, void (*done)(struct kbroker *b, struct kmarkers *m),
                              void *owner);
void kmarkers_add(struct kbroker *b, struct kmarkers *m, struct slice topic, int32_t partition,
                  const struct plog_txn *txn);
// Writes them and waits until the in-sync replicas have them. `done` may be called at once.
void kmarkers_begin(struct kbroker *b, struct kmarkers *m);
void kmarkers_on_acknowledged(struct kbroker *b, struct kpart_producer *p, int16_t error);
void kmarkers_on_timer(struct kbroker *b, struct kmarkers *m);
