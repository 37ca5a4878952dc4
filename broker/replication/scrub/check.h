// SPDX-License-Identifier: Apache-2.0
//
// struct kscrub_check: the operation that verifies one segment of a replica. It repairs a damaged
// segment with batches of the other replicas, and compares a leader's whole segment with theirs. It
// needs no role and no change of the ISR. The log stays open until it is done.
//
//   begin -> verify ... -> report -> copy ... -> end -> compare ...
//                                     |    ^
//                                     v    |
//                                  ask each replica, and then the bucket
#pragma once

#include "broker/replication/scrub/ask.h"
#include "broker/storage/scrub/scrub.h"

struct kscrubber;

enum kscrub_subject {
    KSCRUB_OFFSET, // the segment with the offset
    KSCRUB_DAMAGE, // the first one from there on that is known to be damaged
    KSCRUB_READ    // the segment with the offset, unless it was verified a short time ago
};

struct kscrub_check {
    // The caller sets these.
    struct kscrubber *all;
    struct kreplica *replica; // its log is open
    int64_t offset;
    enum kscrub_subject subject;
    int32_t pause_ms; // after each part, if it runs in the background
    bool compares, gives_up, forces;
    void (*done)(struct kscrub_check *c);
    void *owner;

    // The results, with scrub.err and the numbers there. The replica's suspicion has the rest.
    bool has_segment, is_whole, is_repaired, differs;
    struct plog_scrub scrub;

    struct kstore_task task;
    struct kwork work;
    struct kstore_job job;
    struct ktimer timer;
    bool has_more;
    struct kscrub_ask ask;
    int32_t turn;    // an index into the partition's replicas
    uint64_t silent; // those that have not answered are not asked again
    // What the replicas have answered for the first wanted offset.
    struct kscrub_answers {
        int32_t asked;
        bool has_silent, has_unsupported, leader_lacks, leader_is_unsupported, has_asked_bucket;
        bool leader_differs; // it has batches there, of an epoch that this log lists only later
        int64_t resumes_at;
    } answers, stuck_answers; // the second: for `stuck`
    struct plog_hole stuck;   // the first offsets that it has not got
    bool needs_refetch;
    enum kscrub_step { KSCRUB_COPIES, KSCRUB_OFFERS, KSCRUB_GIVES_UP } step;
    bool has_taken;
    int64_t compared_to;
    uint64_t digest;
};

void kscrub_check_begin(struct kscrub_check *c);
// A sentence about what is wrong with the replica, and the way out. False: nothing is.
bool kscrub_fmt_damage(const struct kreplica *p, struct buf *to);
bool kscrub_fmt_difference(const struct kreplica *p, struct buf *to);
