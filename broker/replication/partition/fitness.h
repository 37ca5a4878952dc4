// SPDX-License-Identifier: Apache-2.0
//
// Decides what a replica with a flaw may do. docs/decisions/0015-flawed-replicas-give-way.md has
// the rules, and why they are safe.
//
//   flaw         while it is in the ISR                outside of the ISR
//   full         leads or follows as well as it can    fetches no records until there is space
//   damaged      the same                              fetches the damaged part again
//   incomplete   neither leads nor follows             follows, and is no longer incomplete
//
// A damaged or incomplete replica in the ELR acts as in the ISR while it is listed.
//
// Our controller gets a report, and takes flawed replicas out of the ISR while it has better ones.
// Kafka's controllers take no reports, so a replica that must not be elected is offline to them.
#pragma once

#include "broker/base/controller_rules.h"
#include "broker/base/update.h"

struct kfitness_case {
    enum kcontroller_kind controller;
    int32_t self;
    const struct kcluster_partition *state;
    bool allows_unclean;   // unclean.leader.election.enable
    enum kflaw flaw;       // the worst one
    bool is_full;          // its disk has no space, whatever the worst flaw is
    bool has_records;      // the end of its log is above 0
    bool is_blank;         // its log was missing, and may be on another disk
    int32_t incomplete_in; // the leader epoch in which it was found to be incomplete
    bool has_followed;     // a verdict since then had `catches_up`
};

// What becomes of an incomplete replica. All but the first end the flaw.
enum kfitness_cure {
    KCURE_NONE,
    KCURE_NOT_RELIED_ON,
    KCURE_CAUGHT_UP,
    KCURE_LEADS_ANYWAY // no other replica is better, so records may be lost
};

struct kfitness {
    bool takes_role;     // it may lead or follow, as the state says
    bool is_paused;      // it follows only to learn what it may delete, and joins no ISR
    bool is_electable;   // without an unclean election, so the controller must know of its flaw
    bool is_offline;     // to a controller of Apache Kafka
    bool is_last_resort; // the partition would not wait for a better replica
    bool catches_up;     // it follows, although the controller may still elect it
    bool needs_restart;  // only a restart of the broker begins a repair
    enum kfitness_cure cure;
};

struct kfitness kfitness_judge(const struct kfitness_case *c);
