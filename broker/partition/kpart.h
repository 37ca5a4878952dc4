// SPDX-License-Identifier: Apache-2.0
//
// struct kpart: one replica of a partition, as its leader or as a follower. It decides which
// records are committed, which replicas are in sync, where a follower cuts its log, and when a
// request that waits for any of this goes on. A pure function: event in, actions out.
//
//   caller                                    kpart
//     ASSIGNED (leader, epochs, replicas) ->
//   of a leader:
//     LOGGED (its log has changed) ->
//     FETCHED (a follower asks for more) ->
//                                           <- HIGH_WATERMARK
//     PRODUCED (waits for acks=all) ->
//                                           <- ACKNOWLEDGED, in this step or in a later one
//     TICK, FETCHED ->
//                                           <- PROPOSE: replicas[].proposed is to be in sync
//     ANSWERED (by the controller) ->
//   of a follower:
//                                           <- FETCH: ask the leader for what follows the log
//     RECEIVED (its answer) ->
//                                           <- APPEND the records, TRUNCATE the log, or FETCH
//     LOGGED ->
//                                           <- HIGH_WATERMARK, FETCH
//     STOPPED ->                               everybody who waits gets an error
//
// The log itself is the caller's. What the core needs of it comes with the events.
//
// The caller guarantees:
// - When ASSIGNED changes who leads, nothing is under way in the log. A new leader's log has begun
//   the epoch (plog_begin_epoch). After a restart it leads in a new epoch only.
// - LOGGED comes in the order of the changes.
// - A kpart_producer stays where it is until its last action or kpart_forget_producer().
#pragma once

#include <stdbool.h>
#include <sys/queue.h>

#include "base/mtime.h"
#include "broker/wire/api.h"

enum kpart_role { KPART_IDLE, KPART_LEADER, KPART_FOLLOWER };

struct kpart_log {
    int64_t start, end;
    // First offset of the oldest transaction without a marker below the high watermark; -1: none.
    int64_t open_txn;
};

// Of a leader: what it knows of one assigned replica, itself included.
struct kpart_replica {
    int32_t id;
    bool in_sync;  // as the controller knows it
    bool proposed; // the same, unless a change is under way
    int64_t end;   // it has every record below; -1: it has not fetched in this epoch
    int64_t start; // of its log
    // Until when it had all that there was; valid if was_caught_up.
    struct mono caught_up;
    bool was_caught_up;
    // Its latest fetch, and the end of the leader's log then.
    struct mono fetched;
    int64_t fetched_end;
};

// A request with acks=all that waits until its records are committed.
struct kpart_producer {
    int64_t last_offset; // of its batch; set by the caller
    bool waits;
    TAILQ_ENTRY(kpart_producer) link;
};

// Batches that are stored and not committed. If there are more than fit, the last mark covers
// several, and readers hear of them together.
enum { KPART_MARKS = 8 };

struct kpart_mark {
    int64_t end, bytes; // bytes: of all batches so far
};

struct kpart {
    int32_t self;
    int64_t lag_max_ms; // replica.lag.time.max.ms
    int64_t min_insync; // min.insync.replicas
    enum kpart_role role;
    int32_t leader;  // -1: none
    int32_t epoch;   // of the leader; -1: none
    int32_t version; // the partition epoch
    struct kpart_log log;
    int64_t high_watermark;

    // Of a leader.
    struct kpart_replica *replicas; // assigned
    int32_t replicas_n;
    int64_t epoch_start; // where the log ended when it became leader
    bool proposes;       // the controller has not answered
    struct kpart_mark marks[KPART_MARKS];
    int marks_n;
    int64_t bytes_committed;
    TAILQ_HEAD(kpart_producers, kpart_producer) producers; // by last_offset

    // Of a follower.
    int64_t leader_high_watermark; // as the leader has said it
};

enum kpart_event_type {
    KPART_ASSIGNED,   // assigned. In the known epoch only a leader's list of replicas counts
    KPART_STOPPED,    // this broker has the replica no longer, or stops. Epochs begin anew
    KPART_CONFIGURED, // min_insync
    KPART_LOGGED,     // logged. At a follower: the APPEND or TRUNCATE is done
    KPART_FETCHED,    // fetched
    KPART_GONE,       // broker: it has left the cluster
    KPART_ISR_RESULT, // answered. None if somebody else has changed the partition meanwhile: an
                      // ASSIGNED follows then
    KPART_TICK,       // now and then: has a follower fallen behind?
    KPART_PRODUCED,   // producer: its records are in the log
    KPART_RECEIVED    // received
};

struct kpart_epoch_end {
    int32_t epoch;
    int64_t end; // -1, -1: not known
};

struct kpart_event {
    enum kpart_event_type type;
    struct mono now;
    union {
        struct {
            int32_t leader, epoch, version;
            const int32_t *replicas, *isr;
            int32_t replicas_n, isr_n;
            struct kpart_log log;
            int64_t high_watermark; // of the last run; for the first ASSIGNED
        } assigned;
        int64_t min_insync;
        struct {
            struct kpart_log log;
            int64_t bytes; // that were appended
        } logged;
        struct { // kpart_check_epoch() has let it pass
            int32_t replica;
            bool is_gone;  // not of a present registration, so it cannot join the ISR
            int64_t start; // of its log
            int64_t offset;
            int32_t last_epoch;          // of the follower's last record; -1: not known
            struct kpart_epoch_end ours; // the greatest epoch <= last_epoch in the own log
        } fetched;
        int32_t broker;
        struct {
            int32_t epoch; // in which it was proposed
            bool accepted;
            int32_t version; // if accepted
            // What the controller has in that version, also if nothing was proposed. NULL: the
            // proposal.
            const int32_t *isr;
            int32_t isr_n;
        } isr_result;
        struct kpart_producer *producer;
        struct {
            int32_t epoch; // in which the leader was asked
            int64_t high_watermark;
            bool has_records;
            struct kpart_epoch_end diverging; // of the leader's log; -1, -1: ours is a part of it
            struct kpart_epoch_end ours;      // the greatest epoch <= diverging.epoch in our log
        } received;
    };
};

enum kpart_action_type {
    KPART_HIGH_WATERMARK, // offset
    KPART_ACKNOWLEDGED,   // producer, error: it does not wait any more
    KPART_PROPOSE,        // ask the controller for a change from `version`, and give its ANSWERED
    KPART_DIVERGES,       // the answer to FETCHED, instead of records: epoch_end
    KPART_FETCH,          // from `offset` on
    KPART_APPEND,         // the records that were received
    KPART_TRUNCATE        // the log to `offset`
};

struct kpart_action {
    enum kpart_action_type type;
    int16_t error; // enum kerr
    union {
        int64_t offset;
        struct kpart_producer *producer;
        struct kpart_epoch_end epoch_end;
    };
};

// The actions of one step, in order. The caller keeps it for the next step of any partition.
struct kpart_out {
    struct kpart_action *actions;
    size_t n, cap;
};

void kpart_init(struct kpart *p, int32_t self, int64_t lag_max_ms);
void kpart_fini(struct kpart *p); // nobody waits
void kpart_out_fini(struct kpart_out *out);
void kpart_step(struct kpart *p, const struct kpart_event *ev, struct kpart_out *out);
void kpart_check(const struct kpart *p); // its invariants

// For a request to the leader that names the epoch it knows (-1: none): NONE,
// NOT_LEADER_OR_FOLLOWER, FENCED_LEADER_EPOCH or UNKNOWN_LEADER_EPOCH.
int16_t kpart_check_epoch(const struct kpart *p, int32_t epoch);
// The same for a request that a follower may serve, too.
int16_t kpart_compare_epoch(const struct kpart *p, int32_t epoch);
// Whether enough replicas are in sync to take records with acks=all.
bool kpart_has_enough(const struct kpart *p);
// A consumer reads below it: the high watermark, or the last stable offset if it wants committed
// records only. Neither is below the start of the log.
int64_t kpart_limit(const struct kpart *p, bool committed);
// A count of the bytes that were appended, or of those that are committed. Only its growth has a
// meaning. A follower does not tell the two apart.
int64_t kpart_bytes(const struct kpart *p, bool committed);
// What a leader knows of a replica. NULL: it is not assigned, or this one does not lead.
const struct kpart_replica *kpart_replica(const struct kpart *p, int32_t id);
void kpart_forget_producer(struct kpart *p, struct kpart_producer *r);
