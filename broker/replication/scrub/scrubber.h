// SPDX-License-Identifier: Apache-2.0
//
// struct kscrubber: decides which segments are verified, and when. Three things run side by side:
// - The check of a suspicion (replica/suspicion.h), and the retries of repairs, at full speed.
// - A follower's request that its leader verify what it has sent.
// - The patrol, which goes through all logs once in log.scrub.interval.ms, slowly. In between it
//   verifies closed segments that consumers read, because many of those bytes are sent unchecked.
#pragma once

#include "broker/base/findings.h"
#include "broker/replication/scrub/check.h"

enum { KSCRUB_PART_BYTES = 1024 * 1024 }; // of one job

struct kpatrol {
    struct ktimer timer, readers_timer;
    struct kscrub_check check;
    bool runs, has_served_reader;
    double credit; // bytes that it may verify now
    double total;  // bytes of a whole pass
    // The place of the next segment. The file has it as a line of text.
    struct kpatrol_place {
        char topic[PLOG_TOPIC_MAX + 1];
        int32_t partition;
        int64_t offset;
    } place, stored;
    struct kstore_task file_task;
    const char *dir;
    bool is_loaded, uses_file, has_moved;
};

struct kscrubber {
    struct env *env;
    struct kloop *loop;
    const struct ksettings *set;
    struct kmetadata *meta;
    struct kstore *store;
    struct kreplicas *replicas;
    int32_t self;

    struct kscrub_check check;
    struct mono check_began;
    bool checks, has_failed; // the second: in this walk over a replica's damage
    struct kscrub_ask ask;
    bool asks;
    int32_t asked_epoch;
    struct ktimer timer;
    struct kpatrol patrol;
    size_t requests;  // of operators, in progress
    struct buf spare; // for kscrub_answer

    int64_t bytes, repairs, passes; // for metrics
};

void kscrubber_init(struct kscrubber *all); // the caller has set the members up to `replicas`
void kscrubber_fini(struct kscrubber *all);
void kscrubber_run(struct kscrubber *all);        // in each round
void kscrubber_on_brokers(struct kscrubber *all); // one that has returned may have missing batches
void kscrubber_find(const struct kscrubber *all, struct kfindings *to);

// ---- for this folder

void kscrubber_retry(struct kscrubber *all, struct kreplica *p, int64_t ms);
bool kscrubber_may_check(const struct kreplica *p);
void kpatrol_init(struct kscrubber *all);
void kpatrol_run(struct kscrubber *all);
