// SPDX-License-Identifier: Apache-2.0
//
// What a controller of Apache Kafka tells this broker: LeaderAndIsr, StopReplica, UpdateMetadata.
//
// It writes the same into the znodes, which arrive as the cluster's news. So for a partition it
// makes no difference who controls: of the news and the requests, the newer decision counts. The
// requests are faster, and reach a broker that is cut from the coordination service.
//
// Requests are taken only from a registered broker of Apache Kafka.
#pragma once

#include "broker/base/news.h"
#include "broker/server/request.h"

struct kpartition;

// What the requests say of one partition.
struct kruling {
    struct kcluster_partition *is; // LeaderAndIsr; NULL: none
    bool stopped;                  // StopReplica: it has no part in epochs up to `until`
    bool deletes;                  // and its log goes
    int32_t until;
    // calls.c: the first version for which nothing was proposed, and the ask that was sent last.
    int32_t untried;
    uint64_t sent;
    int32_t brokers_version; // when the open proposal was made
};

struct kstop;

struct kcontrol {
    int32_t epoch; // the greatest of a controller so far
    TAILQ_HEAD(, kstop) stops;
    bool offline_changed; // a partition has entered or left the state KPARTITION_BROKEN
    int32_t offline_n;    // replicas, as the cluster was told
};

void kcontrol_init(struct kbroker *b);
// A decision on a partition. replicas_n 0: not told.
void kcontrol_rule(struct kbroker *b, struct kpartition *p, struct kcluster_partition is);
// NULL: the cluster's news have not brought it yet, or no longer have it.
struct kpartition *kcontrol_find(const struct kbroker *b, struct slice topic, int32_t index);
void kcontrol_run(struct kbroker *b); // ends a round: the controller hears of offline replicas
void kcontrol_on_controller(struct kbroker *b); // after it has changed
void kcontrol_check(struct kbroker *b);         // after partitions have changed
void kcontrol_drop(struct kbroker *b);          // the broker stops

// The latest decision on a partition of a topic that exists.
const struct kcluster_partition *kruling_known(const struct kpartition *p);
// The same, or NULL if it is not to be served here.
const struct kcluster_partition *kruling_latest(const struct kpartition *p);
// That it is not to be served here, and whether its log goes or stays.
bool kruling_deletes(const struct kpartition *p);
bool kruling_keeps(const struct kpartition *p);
void kruling_fini(struct kruling *r);
