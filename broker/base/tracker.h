// SPDX-License-Identifier: Apache-2.0
//
// struct ktracker: follows each kind of finding from one look of a node to the next, and reports
// the events finding_began and finding_ended.
//
//   absent --seen--> pending --seen for its delay--> open --not seen for the hold--> absent
//      ^----not seen----'
//
// The hold doubles each time that a finding returns soon after its end, so a finding that flaps
// stays open, and writes few lines.
#pragma once

#include "base/mtime.h"
#include "base/prometheus.h"
#include "broker/base/findings.h"

struct kloop;
struct logger;

enum { KTRACKER_LOOK_MS = 10000 }; // between two looks that nobody has asked for

struct ktracker {
    struct ktracked {
        bool is_seen; // at the last look
        bool is_open;
        enum kfinding_severity severity, reported; // at the last look; the worst in an event
        struct mono changed;                       // when is_seen has changed
        struct mono began, ended;
        int64_t hold_ms; // 0: it has never been open
    } kinds[KFINDING_KINDS_MAX];
};

// `all` has the findings of one look. The loop of a controller has its own logger.
void ktracker_take(struct ktracker *t, struct kloop *loop, const struct logger *log,
                   const struct kfindings *all);
// Whether `reeve kafka status` is to get a finding of the last look.
bool ktracker_shows(const struct ktracker *t, const char *kind);
void ktracker_put_metrics(const struct ktracker *t, struct prom *p);
