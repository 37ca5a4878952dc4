// SPDX-License-Identifier: Apache-2.0
//
// struct kparticipant: this broker's part in the rounds of the backup. It serves the steps that a
// round's leader sends (round.c), and takes part in one attempt at a time. It keeps nothing that a
// later round needs.
#pragma once

#include "broker/backup/positions.h"
#include "broker/replication/backup/packer.h"

// The leader sends each step to all brokers, and waits for all before the next one.
enum kround_step {
    // Returns the `round` of the newest point that this broker knows, `deleted_topics`, whether it
    // `is_stopping`, whether it `is_cut_off` from the controllers, the `position` of its metadata,
    // and its clock. CONCURRENT_TRANSACTIONS: it takes part in another attempt.
    KROUND_JOIN,
    // No commit is decided from now on, for `limit_ms` at most. Waits for the markers of earlier
    // ones, and returns the `open_commits` that remain, and the `coordinators` of transactions.
    KROUND_HOLD,
    KROUND_GROUPS,  // returns the `coordinators` of groups, with their offsets
    KROUND_CUT,     // returns `facts`. Compaction stays below the cut until the attempt ends
    KROUND_RELEASE, // ends the hold, and returns `coordinators` again if it has lasted until now
    // Copies the `wants` into `packs` of this `round`, within about `limit_ms`. Returns `copies`,
    // and `has_more` if another round would get further.
    KROUND_COPY,
    // Ends the attempt. If it `is_saved`, the point of that `round` has the `results`. `holds` may
    // be null, and `trouble` empty.
    KROUND_DONE,
    KROUND_STEPS
};

enum { KROUND_LIMIT_MS_MAX = 3600000 };

struct kparticipant_call {
    // Set by the caller.
    const struct backup_round_request *request;
    struct arena *mem;
    void (*done)(struct kparticipant_call *c);
    void *owner;

    struct backup_round_response response;
};

struct kparticipant {
    struct kreplicas *replicas;
    struct kcoordinators *coordinators;

    int32_t leader; // of the present or the last attempt; -1: there was none
    struct {
        int32_t leader; // -1: there was none
        struct mono began, ended;
    } success;         // the last attempt that has saved its cut
    struct mono asked; // a leader has last sent a step, also one that was refused
    struct mono saved; // the newest point has all that was committed before this time
    int64_t round;     // of that point; -1: not known
    bool wants_round;  // the broker stops, and waits for an attempt that begins after that

    // Private.
    bool is_joined, is_last, holds, has_cut;
    int64_t attempt;
    struct mono joined, cut;
    int64_t position;
    uint64_t position_version;        // of the metadata
    struct ktimer expiry, hold, step; // of the attempt, the hold, and the call that waits
    struct kparticipant_call *call;
    struct kparticipant_groups *groups; // that wait for share coordinators
    struct kpacker packer;
    size_t pack_bytes;
    int stalls; // of the packer, in a row
    struct rng rng;
};

void kparticipant_init(struct kparticipant *m); // the caller has set the first two members
void kparticipant_fini(struct kparticipant *m); // after the coordinators
void kparticipant_run(struct kparticipant *m);  // in each round of the loop
// False: the response is complete, and `done` is not called.
must_check bool kparticipant_serve(struct kparticipant *m, struct kparticipant_call *c);
void kparticipant_cancel(struct kparticipant *m,
                         const struct kparticipant_call *c); // `done` follows soon
bool kparticipant_is_busy(
    const struct kparticipant *m); // with an attempt whose leader may still run
bool kparticipant_backs_up(
    const struct kparticipant *m); // the backup is on, and the prefix is this cluster's
// The latest position (base/update.h) that this broker has seen in its metadata.
int64_t kparticipant_position(struct kparticipant *m);
void kparticipant_want_round(struct kparticipant *m, bool is_final);
void kparticipant_set_trouble(struct kparticipant *m, struct slice why); // empty: there is none

// For how long the newest point may have lacked a change. -1: there are no rounds.
int64_t kparticipant_lag_ms(const struct kparticipant *m);
void kparticipant_find(const struct kparticipant *m, struct kfindings *to);
