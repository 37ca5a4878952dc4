// SPDX-License-Identifier: Apache-2.0
//
// struct kshare_task: one operation of share_state.h for each share partition in a list. Its
// group ids are the same or short. Only some are in flight at a time. If a coordinator stays
// unavailable, the rest of the list fails, too.
#pragma once

#include "broker/coordination/frame/step.h"
#include "broker/coordination/runtime/share_state.h"

struct kshare_task {
    // Each item gets its result, without message and batches. That of an INITIALIZE that was fenced
    // has the present state epoch, unless the request's was 0.
    struct kshare_state_list list;
    void (*done)(struct kshare_task *t);
    void *owner;

    struct kcoordinators *rt;
    struct kshare_task_slot *slots;
    int32_t slots_n, begun, in_flight;
};

// The list must not be empty, and must stay valid until `done`.
void kshare_task_begin(struct kcoordinators *rt, struct kshare_task *t);

// Carries out KACTION_SHARE_STATE of the group coordinator.
void kshare_task_for_groups(struct kcoordinators *rt, const struct kaction *a);
