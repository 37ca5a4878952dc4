// SPDX-License-Identifier: Apache-2.0
//
// Keeps track of the flaws of this broker's replicas, carries out what partition/fitness.h decides
// about them, and makes the reports for the znodes.
#pragma once

#include "broker/base/timers.h"
#include "broker/base/update.h"

struct kreplica;
struct kreplicas;

struct kcondition {
    int32_t incomplete_in; // the leader epoch in which `is_incomplete` was found
    bool is_incomplete;
    bool has_followed; // in KRaft: it was outside of the ISR and had a leader since then
    bool is_blank;     // see plog_is_blank()
    // The log is blank, has not followed since it was opened, and the broker has a bucket. If such
    // a replica is to lead a topic with backups, it refills the log first (backup/refill.h).
    bool may_refill, refills;
    bool is_paused; // in its present role
    bool is_offline, is_damaged;
    bool repairs; // the log is truncated at the damage before the first fetch
    bool was_repaired;
    bool has_advised; // in KRaft: the log has said how the replica can be repaired
    // The files that the repair has set aside are deleted when the replica is in the ISR again.
    bool drops_salvage;
    int32_t salvaged_epoch; // of the last record in those files
    int32_t unfetched_from; // the first leader epoch in which the replica has not fetched
    struct mono next_refill;
    int64_t damaged_at;
    struct mono damaged_since;
    int64_t repaired_at;               // where the damage was
    struct kcluster_condition *report; // for the controller, without the topic; NULL: none
};

struct kconditions {
    bool changed, offline_changed; // a report of the conditions, or of offline replicas, is due
    struct ktimer pause, offline_pause; // while it is set, the next such report waits
    int32_t reported_n;                 // replicas in the last report of the conditions
    int32_t offline_n;                  // replicas in the last report of offline replicas
};

// Whether the partition is older than the log that is about to be opened.
bool kcondition_may_have_had_log(const struct kreplica *p);
// Whether the cluster may rely on records that this broker has stored in an earlier log.
bool kcondition_is_relied_on(const struct kreplica *p);
// Whether a leader after this epoch may have lacked committed records.
bool kcondition_may_have_lost(const struct kreplica *p, int32_t epoch);
void kcondition_on_opened(struct kreplica *p, bool is_incomplete);
void kcondition_on_refilled(struct kreplica *p); // it may lead after kreplica_update()
// A task has reported the state of the log.
void kcondition_on_log(struct kreplica *p);
// The segment with these offsets has been verified, and repaired if that was necessary.
void kcondition_on_whole(struct kreplica *p, int64_t from, int64_t to);
// The leader and ISR are known, and the open replica is about to act on them.
void kcondition_on_leader_and_isr(struct kreplica *p, const struct kcluster_partition *state);
// Returns the leader that the replica acts on, or -1 if it must neither lead nor follow.
int32_t kcondition_leader(const struct kreplica *p, const struct kcluster_partition *state);
// Whether the replica is to fetch no records, because its disk is full.
bool kcondition_pauses(const struct kreplica *p, const struct kcluster_partition *state);
// The replica begins to lead or follow.
void kcondition_on_role(struct kreplica *p, const struct kcluster_partition *state);
// Whether fetches are refused, because another replica is about to serve what this one lacks.
bool kcondition_withholds(const struct kreplicas *rm, const struct kreplica *p);
// Whether a controller of Apache Kafka is to treat the replica as offline.
bool kcondition_is_offline(const struct kreplica *p);
// Brings the report of one replica up to date.
void kcondition_review(struct kreplica *p);
void kconditions_run(struct kreplicas *rm); // ends a round: reports what has changed
