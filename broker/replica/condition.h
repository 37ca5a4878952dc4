// SPDX-License-Identifier: Apache-2.0
//
// What is wrong with the replicas of this broker, and what they do about it. The controller gets a
// report and takes flawed replicas out of the ISR while it has better ones. Decision 15 has the
// rules and why they are safe.
//
//   flaw         as long as it is in the ISR           outside of the ISR
//   full         leads or follows as well as it can    fetches nothing until there is space
//   damaged      the same                              fetches the damaged part again
//   incomplete   neither leads nor follows             follows, and is no longer incomplete
#pragma once

#include "broker/base/timers.h"
#include "broker/base/update.h"

struct kreplica;
struct kreplicas;

// Of one replica.
struct kcondition {
    bool is_incomplete;
    int32_t incomplete_in; // the leader epoch in which that was found
    bool is_damaged;
    int64_t damaged_at;
    struct mono damaged_since;
    bool repairs;           // before it fetches, its log is cut back to the damage
    int32_t unfetched_from; // the first leader epoch in which it cannot have fetched
    bool was_repaired;
    int64_t repaired_at; // where the damage was
    // What that repair has set aside goes when the replica is in sync: the leader has left no gap.
    bool drops_salvage;
    struct kcluster_condition report; // as the controller is to know it; without the topic
    bool is_reported, is_offline;
};

// Of the broker.
struct kconditions {
    bool changed, offline_changed; // a report of the conditions, or of offline replicas, is due
    struct ktimer pause;           // while it is set, the next report of the conditions waits
    int32_t offline_n;             // replicas in the last report of offline replicas
};

// Whether the cluster may rely on records that this broker has stored in an earlier log.
bool kcondition_is_relied_on(const struct kreplica *p);
void kcondition_on_opened(struct kreplica *p, bool is_incomplete);
// After a task has reported on the log.
void kcondition_on_log(struct kreplica *p);
// After the cluster has decided, and before the open replica acts on it.
void kcondition_on_decision(struct kreplica *p, const struct kcluster_partition *is);
// The leader that the replica acts on. -1: it neither leads nor follows.
int32_t kcondition_leader(const struct kreplica *p, const struct kcluster_partition *is);
// The replica begins to act on a decision.
void kcondition_on_role(struct kreplica *p, const struct kcluster_partition *is);
// Whether fetches are refused, because another replica is about to serve what this one lacks.
bool kcondition_withholds(const struct kreplicas *rm, const struct kreplica *p);
// Whether a controller of Apache Kafka is to take the replica as offline.
bool kcondition_is_offline(const struct kreplica *p);
// Brings the report of one replica up to date.
void kcondition_review(struct kreplica *p);
void kconditions_run(struct kreplicas *rm); // ends a round: reports what has changed
