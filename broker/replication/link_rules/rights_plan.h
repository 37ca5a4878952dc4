// SPDX-License-Identifier: Apache-2.0
//
// Derives the changes that bring this cluster's ACLs in line with the source's. Pure.
//
// The keys `before` are stored first, in their order. Then the steps follow in theirs, and the keys
// `after` last. A plan may be given up at any point, and the next one completes it. At no point
// does it allow what neither the old nor the new ACLs allow.
#pragma once

#include "broker/replication/link_rules/rights_scope.h"

// A denial for nobody keeps a resource closed that would be open without any ACL.
#define KRIGHTS_NOBODY "User:reeve-link-nobody"

enum krights_step {
    KRIGHTS_DENY,
    KRIGHTS_ALLOW,
    KRIGHTS_REVOKE, // the first that deletes; it is also due if the earlier ones have failed
    KRIGHTS_NARROW, // deletes the twins that allow
    KRIGHTS_UNDENY,
    KRIGHTS_STEPS
};

// What differs after the plan.
enum krights_gap {
    KRIGHTS_NO_ROOM,
    KRIGHTS_FOREIGN, // see KRIGHTS_PLACE_FOREIGN
    KRIGHTS_STAYS,   // the source has lost it, but an own wide ACL has it here
    KRIGHTS_DELETED, // by an administrator
    KRIGHTS_GAPS
};

struct krights_plan {
    struct krights_keys before, after;
    struct krights steps[KRIGHTS_STEPS]; // with the names here
    struct krights gaps[KRIGHTS_GAPS];   // the same; of a place only the first, unless it STAYS
};

struct krights_facts {
    const struct krights_survey *survey;
    struct krights_places places;
    const struct kentities *here;
    bool keeps_closed; // a resource without ACLs is open here, but not at the source
    bool is_last;      // all gaps are wanted, and not only KRIGHTS_NO_ROOM
};

// The stamp of the plan is the book's serial number plus one.
void krights_plan(const struct krights_facts *f, struct arena *mem, struct krights_plan *to);

// A reversal takes over the ACLs here that the other cluster has copied, as if it had copied them
// from there. `other` is the book of that cluster, and the survey's mirrors are the reversed
// topics. The plan has only keys `before`, which must be stored at once, and gaps.
void krights_take_over(const struct krights_facts *f, const struct krights_book *other,
                       struct arena *mem, struct krights_plan *to);
