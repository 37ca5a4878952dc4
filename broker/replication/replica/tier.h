// SPDX-License-Identifier: Apache-2.0
//
// struct kreplica_tier: joins a replica with its segments in the bucket. It works in passes. In
// each one every replica deletes local segments that its own list shows as copied. The leader also
// applies the retention of both tiers, and begins the next copy and the next deletion.
// storage/tier/plan.h decides. Kafka: RemoteLogManager.
#pragma once

#include "broker/base/rate.h"
#include "broker/replication/remote/copy.h"
#include "broker/replication/remote/lookup.h"
#include "broker/replication/replica/tier_view.h"
#include "broker/storage/tier/plan.h"

struct kreplicas;

enum ktier_queue { KTIER_FOR_PASS, KTIER_FOR_COPY, KTIER_FOR_OWNER, KTIER_QUEUES };

// What the leader does again and again, with growing pauses after failures.
struct ktier_duty {
    struct kremote_change *change; // in flight, or NULL
    int failures;                  // in a row
    struct mono not_before;
    char *trouble; // the last failure, or NULL
};

struct kreplica_tier {
    struct kfeed_log log; // first
    struct kreplica *replica;
    bool is_queued[KTIER_QUEUES];
    TAILQ_ENTRY(kreplica_tier) links[KTIER_QUEUES];
    struct ktimer timer;
    struct ktier_pass *pass; // in flight, or NULL
    bool is_due;             // for another one

    // As of the last pass.
    int32_t epoch;
    int64_t start, active_base;
    int64_t awaited; // the next copy waits for this last stable offset; INT64_MAX: it does not
    struct plog_backlog backlog;
    struct mono behind_since;

    uint64_t checked_round; // log.wanted_round when the list was last searched for holes
    uint64_t listed_round;  // and when the bucket was last listed to fill one
    struct ktier_duty copy, deletion;
    bool deletes_all; // the deletion in flight may take the copies of local segments
    // Since tiering is off: when that was first seen, and a later round of the backup. Or zero.
    struct mono untiered_at, untiered_saved;
    struct mono unsaved_at; // this leader has first seen that the topic has no backup, or zero
    uint8_t copy_id[KTIER_ID];
    int64_t damaged_base; // of a segment that a copy has found damaged, or -1

    // Of a follower that the leader has sent to the bucket.
    struct klookup *base;
    int64_t based_at; // the end of the last segment that it has tried
    size_t bases_skipped;
    bool seeks_last;        // the search has begun with the latest segment
    struct mono not_before; // of the next lookup

    uint8_t name[]; // of the topic
};

struct ktiers {
    TAILQ_HEAD(, kreplica_tier) queues[KTIER_QUEUES];
    int32_t passes, copies; // in flight or about to begin
    struct kaccount rate;
    struct ktimer timer;
    struct mono last_round, caught_up; // see may_expire()
};

void ktiers_init(struct kreplicas *rm);
void ktiers_fini(struct kreplicas *rm);
void ktiers_run(struct kreplicas *rm); // in each round

void kreplica_tier_update(struct kreplica *p);  // its state or its settings have changed
void kreplica_tier_require(struct kreplica *p); // makes p->tier, if the broker has a bucket
void kreplica_tier_on_step(struct kreplica *p); // its offsets or its epoch have changed
void kreplica_tier_stop(struct kreplica *p);    // its role ends
void kreplica_tier_free(struct kreplica *p);
struct ktier_replica kreplica_tier_state(const struct kreplica *p);
