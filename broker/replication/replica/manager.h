// SPDX-License-Identifier: Apache-2.0
//
// struct kreplicas: the replicas that this broker leads or follows. The manager passes metadata
// updates to them, and in each round of the loop continues the work of the other files of this
// folder. A partition gets its struct kreplica when this broker first has to open or delete its
// log, and keeps it as long as the topic exists. Kafka: ReplicaManager.
#pragma once
#include "broker/base/purgatory.h"
#include "broker/metadata/metadata.h"
#include "broker/outbound/peer/pool.h"
#include "broker/replication/remote/remote.h"
#include "broker/replication/replica/isr.h"
#include "broker/replication/replica/lifecycle.h"
#include "broker/replication/replica/throttle.h"
#include "broker/replication/replica/tier.h"
#include "broker/replication/replica/trash.h"
#include "broker/replication/replica/unclaimed.h"

// All that a replica calls in the folders above this one. Each folder fills in its own members.
struct kreplica_hooks {
    // replication/fetch
    void (*on_change)(struct kreplica *p);  // an offset, the epoch or the ISR has changed
    void (*on_stop)(struct kreplica *p);    // the replica closes, or changes its role
    void (*on_epoch)(struct kreplicas *rm); // it has begun to lead followers in a new epoch
    // replication/follower
    void (*follow)(struct kreplica *p, const struct kpart_action *a); // FETCH, APPEND or TRUNCATE
    void (*unfollow)(struct kreplica *p);
    // replication/controller
    void (*propose_isr)(struct kreplica *p, struct kcluster_change *change); // takes it over
    void (*on_review)(struct kreplica *p); // the replica or its partition has changed
};

struct kreplicas {
    struct env *env;
    struct kloop *loop;
    const struct ksettings *set;
    struct kmetadata *meta;
    struct kstore *store;
    struct kpeers *peers;
    struct kremote *remote;
    struct kadmin *admin;
    int32_t self;               // this broker's id
    TAILQ_HEAD(, kreplica) all; // those of a topic are together, in ascending order
    struct kreplica_listener *listeners;
    struct kpart_out part_out; // of the present kreplica_step()
    struct kreplica_hooks hooks;
    struct kfetches *fetches; // these three let the hooks find their state
    struct kfetchers *fetchers;
    struct kto_controller *to_controller;
    struct kthrottles throttles;
    struct kload load;
    struct kisr isr;
    struct ktiers tiers;
    struct kunclaimed unclaimed;
    struct ktrash trash;
    struct kconditions conditions;
    bool is_loaded;          // under Kafka's controllers: the broker has the initial metadata
    struct kpurgatory waits; // requests that wait for replicas to stop or to delete records
    bool has_suspicions, has_reads; // for replication/scrub: see struct ksuspicion
    bool waits_are_due;
    bool refuses_records; // of producers, because the broker stops and has begun its last backup
    bool doubts_are_due;  // they may end, because a log was opened or the metadata have changed
    uint64_t leads;       // how often a replica has begun to lead
    LIST_HEAD(, kreplica_pause) pauses;
    int64_t traffic[KTRAFFIC_N]; // also of topics that are deleted
};

void kreplicas_init(struct kreplicas *rm); // the caller has set all members up to `admin`
void kreplicas_fini(struct kreplicas *rm); // all logs must be closed
void kreplicas_listen(struct kreplicas *rm, struct kreplica_listener *l); // before any update
void kreplicas_run(struct kreplicas *rm);         // in each round, before the fetches are served
void kreplicas_check_waits(struct kreplicas *rm); // after them, because they commit records
void kreplicas_end_round(struct kreplicas *rm);   // continues the work in the background
void kreplicas_on_metadata(struct kreplicas *rm, const struct kmetadata_delta *d);
// Updates all replicas, because the broker stops or the state of a directory has changed.
void kreplicas_update(struct kreplicas *rm);

// Returns a replica that this broker leads, or NULL and the error for the client. `epoch` is the
// leader epoch that the client has sent, or -1.
struct kreplica *kreplica_find(struct kreplicas *rm, struct slice topic, int32_t index,
                               int32_t epoch, int16_t *error);
// The same for an open replica in any role. `t` may be NULL.
struct kreplica *kreplica_find_open(const struct ktopic *t, int32_t index, int16_t *error);
// Returns a replica in any state, or NULL if the partition has no struct kreplica.
struct kreplica *kreplica_get(const struct kreplicas *rm, struct slice topic, int32_t index);
// The same, but it makes a missing one. NULL: the metadata do not have the partition.
struct kreplica *kreplica_require(struct kreplicas *rm, struct slice topic, int32_t index);
