// SPDX-License-Identifier: Apache-2.0
//
// The states of a replica's flaws, and the events that change them. They are independent: a log can
// be incomplete, blank and damaged at once. fitness.h decides what the replica may then do.
//
//   trust    WHOLE -> INCOMPLETE -> CATCHING_UP -> WHOLE
//   repair   NONE <-> DAMAGED <-> DUE <-> HEALED, and from the last two to NONE
//   refill   NONE -> POSSIBLE <-> DUE, and from both to NONE; NONE <-> EXTENDS
#pragma once

#include <stdbool.h>

enum ktrust {
    KTRUST_WHOLE,
    KTRUST_INCOMPLETE,  // the log may lack records on which the cluster relies
    KTRUST_CATCHING_UP, // in KRaft: since then it was outside of the ISR and had a leader
    KTRUST_STATES
};

enum ktrust_event {
    KTRUST_OPENED_WHOLE,
    KTRUST_OPENED_INCOMPLETE,
    KTRUST_FOLLOWS, // kfitness.catches_up
    KTRUST_CURED,   // kfitness.cure
    KTRUST_EVENTS
};

// A leader that has received a fetch of this replica may be adding it to the ISR. So a repair that
// shortens the log is only due before the first fetch of an epoch.
enum krepair {
    KREPAIR_NONE,
    KREPAIR_DAMAGED,
    KREPAIR_DUE,    // damaged, and it sends no fetch before the log is truncated there
    KREPAIR_HEALED, // the damage has gone while that was due; the follower has yet to learn it
    KREPAIR_STATES
};

enum krepair_event {
    KREPAIR_FOUND,     // the log has damage that is not accepted
    KREPAIR_GONE,      // it is repaired in place, deleted or accepted
    KREPAIR_MAY_BEGIN, // a role begins, in which nobody relies on the log
    KREPAIR_MUST_WAIT, // any other role begins
    KREPAIR_ENDED,     // the log is truncated, or that has become needless
    KREPAIR_EVENTS
};

// A log that is to lead a topic with objects takes the records that it lacks from the bucket first.
enum krefill {
    KREFILL_NONE,
    KREFILL_POSSIBLE, // it has not followed since it was opened, and the broker has a bucket
    KREFILL_DUE,
    KREFILL_EXTENDS, // the log is not blank, so it leads without them if the store fails
    KREFILL_STATES
};

enum krefill_event {
    KREFILL_OPENED_BLANK,
    KREFILL_LEADS,          // the state names it as the leader, and the topic has objects
    KREFILL_LEADS_IN_DOUBT, // the same, and the log may lack committed records
    KREFILL_YIELDS,
    KREFILL_ENDED, // it has records from the bucket or a leader, or needs none
    KREFILL_EVENTS
};

// Each returns the next state, and asserts that the event is allowed.
enum ktrust ktrust_next(enum ktrust from, enum ktrust_event ev);
enum krepair krepair_next(enum krepair from, enum krepair_event ev);
enum krefill krefill_next(enum krefill from, enum krefill_event ev);
bool ktrust_allows(enum ktrust from, enum ktrust_event ev);
bool krepair_allows(enum krepair from, enum krepair_event ev);

static inline bool krefill_is_due(enum krefill state)
{
    return state == KREFILL_DUE || state == KREFILL_EXTENDS;
}

static inline bool krepair_has_damage(enum krepair state)
{
    return state == KREPAIR_DAMAGED || state == KREPAIR_DUE;
}

static inline bool krepair_holds_fetches(enum krepair state)
{
    return state == KREPAIR_DUE || state == KREPAIR_HEALED;
}
