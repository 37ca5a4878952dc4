// SPDX-License-Identifier: Apache-2.0
//
// struct korphans: aborts the open transactions that no coordinator knows, in the partitions that
// this broker leads. Such a hanging transaction is left if a crash takes its marker, or its
// coordinator's records. So a search follows each election, if any election may have lost records.
#pragma once

#include "broker/base/timers.h"

struct kcoordinators;

struct korphans {
    struct ktimer timer;
    struct korphan_search *search; // in progress, or NULL
    uint64_t leads;                // kreplicas.leads, when it was last looked at
    bool is_due;                   // a further search is needed
    int64_t pause_ms;              // before it
};

void korphans_init(struct kcoordinators *rt);
void korphans_on_coordinators(struct kcoordinators *rt); // their leaders or epochs have changed
void korphans_run(struct kcoordinators *rt);             // ends a round
