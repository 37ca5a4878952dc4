// SPDX-License-Identifier: Apache-2.0
//
// The failures that brokers find by their heartbeats (docs/decisions/0023). A storm mixes them with
// all other faults. A run with only one kind is a trial: one failure at a time hits a healthy
// cluster, so the response has a deadline, and is known (trial.c).
#pragma once

#include "sim/broker/truth.h"

struct broker;
struct cluster;

struct failure {
    enum fault_kind kind;
    struct broker *victim;
    struct broker *other; // the far end of a bad link, or the one that gives a mute controller work
    bool has_late_witnesses; // those of an isolated broker cannot report at first
    int64_t begin_ns, end_ns;
};

struct trial {
    enum fault_kind kind; // FAULTS: this run is no trial
    struct failure failure;
    int64_t healthy_ns; // since then the cluster has been healthy; 0: it is not
    // At that time a partition of STEADY could commit, and its leader's log had that end.
    struct progress {
        int64_t ns, end;
    } progress[PARTITIONS_MAX];
};

static inline bool fault_is_failure(enum fault_kind k)
{
    return k >= FAULT_KILLED && k <= FAULT_SUSPICION;
}

// failures.c
struct failure failure_draw(struct cluster *c, enum fault_kind k); // without its times
void failure_inflict(struct cluster *c, const struct failure *f);

// trial.c
enum fault_kind trial_kind_of(const struct options *o); // FAULTS: none
void trial_draw_settings(struct cluster *c);            // after those of any cluster
void trial_strike(struct cluster *c);
void trial_look(struct cluster *c);
// Before the partition takes its new state.
void trial_on_state(struct cluster *c, const struct partition *p, int32_t epoch, int32_t leader,
                    unsigned in_sync);
void trial_end(struct cluster *c); // with the storm
