// SPDX-License-Identifier: Apache-2.0
//
// What a replica suspects or knows of damage in its own log and in its leader's. The files of this
// folder note suspicions here, and replication/scrub acts on them.
#pragma once

#include "broker/storage/log/holes.h"

struct kreplica;

// What a damaged follower does, after the scrubber has tried to fill its holes.
enum ksuspicion_verdict {
    KSUSPICION_WAITS,
    KSUSPICION_FOLLOWS,  // its leader has the same hole
    KSUSPICION_REFETCHES // it sets the log aside from the damage on, and fetches that again
};

struct ksuspicion {
    // Its own log.
    bool is_due;     // the segment with the offset `at` is to be verified
    bool has_damage; // all that the log knows as damaged is to be repaired at `retry_at`
    bool was_read;   // a consumer has begun to read the closed segment `read_base`
    int64_t at, read_base;
    struct mono not_before, retry_at, stuck_since;
    struct mono refused_since, refused_at; // damage has refused one read after the other
    enum ksuspicion_verdict verdict;
    struct plog_hole stuck;     // the first offsets that a repair has not got
    bool is_lost;               // all other replicas have answered that they lack them
    enum err stuck_error;       // or the repair has failed here
    struct plog_hole differing; // from the replica on the broker `differs_from`
    int32_t differs_from;

    // The leader's log.
    bool doubts_leader, has_refused; // the second: a batch was invalid
    int64_t doubted_below, trusted_below;
};

void ksuspicion_on_opened(struct kreplica *p);
void ksuspect(struct kreplica *p, int64_t offset);
// Asks the leader to verify its log, from the end of this one to below the offset.
void ksuspect_leader(struct kreplica *p, int64_t below, bool has_refused);
struct kwork;
void ksuspicion_on_search(struct kreplica *p, struct kwork *w); // of a read
