// SPDX-License-Identifier: Apache-2.0
//
// struct kround: an operation that leads one attempt to make a restore point.
#pragma once

#include "broker/backup/rounds.h"
#include "broker/outbound/client/task.h"

enum kround_outcome {
    KROUND_SAVED,     // the newest point has the cut, whether or not one was written for it
    KROUND_HAS_GAPS,  // an attempt in a moment may have fewer
    KROUND_HAS_RIVAL, // another broker leads a round, or should do so
    KROUND_FAILED
};

struct kround {
    struct ktask task; // first
    struct krounds *rounds;

    enum kround_outcome outcome;
    bool has_trouble; // a broker has failed to copy records
    bool has_more;    // the next round should follow at once
    struct kdraft draft;

    // Private.
    void (*done)(struct kround *r);
    struct arena mem; // of the draft; a transfer uses it
    struct ktransfer transfer;
    struct kcall **calls; // for each broker, of the present step
    struct ktask *copies; // for each broker; they have the calls of COPY
    struct ktimer watch;  // over these
    enum kround_step step;
    int64_t attempt, known_round, now_ms;
    struct mono copies_since, waits_since;
    const char *prefix, *trouble;
    struct buf bytes;        // of the point
    struct kpoint_name name; // the same
    uint32_t digest;
    bool is_earlier; // the point is that of an attempt whose write has failed
    bool is_new;     // the point differs from the newest one
};

struct kround *kround_begin(struct krounds *all, void (*done)(struct kround *r));
void kround_free(struct kround **r);
