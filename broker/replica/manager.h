// SPDX-License-Identifier: Apache-2.0
//
// The partitions that this broker leads or follows. Their logs are opened, configured, closed and
// deleted when the news of the cluster says so.
#pragma once
#include "broker/base/purgatory.h"
#include "broker/metadata/topics.h"
#include "broker/replica/condition.h"
#include "broker/replica/fetch.h"
#include "broker/replica/fetchers.h"
#include "broker/replica/from_controller.h"
#include "broker/replica/isr.h"
#include "broker/replica/to_controller.h"

struct kcommit_wait;
struct kmetadata_delta;
struct kreplica_listener;

// Whether the cluster has this broker among the in-sync replicas.
bool kreplica_is_in_sync(const struct kreplicas *rm, const struct kreplica *p);
// Begins what a partition needs to follow the latest decision.
void kreplica_update(struct kreplicas *rm, struct kreplica *p);
struct kreplicas {
    struct env *env;
    struct kloop *loop;
    const struct ksettings *set;
    struct kmetadata *meta;
    struct kstore *store;
    struct kpeers *peers;
    struct kadmin *admin;
    int32_t self; // this broker's id
    struct kreplica_listener *listeners;
    struct kpart_out part_out; // of the present kreplica_step()
    struct kfetches fetches;
    struct kfetchers fetchers;
    struct kisr isr;
    struct kconditions conditions;
    struct kfrom_controller from_controller;
    struct kto_controller to_controller;
    struct kpurgatory waits; // for replicas to stop, or for followers to delete records
    bool waits_are_due;
    int64_t traffic[KTRAFFIC_N]; // also of topics that are deleted
};

// The caller has set all members up to `admin`.
void kreplicas_init(struct kreplicas *rm);
void kreplicas_run(struct kreplicas *rm);       // in each round: continues the operations that wait
void kreplicas_end_round(struct kreplicas *rm); // sends what is due to leaders and the controller

void kreplicas_on_metadata(struct kreplicas *rm, const struct kmetadata_delta *d);
// Looks at all replicas again, because the broker stops or a directory has changed.
void kreplicas_update(struct kreplicas *rm);
void kreplicas_fini(struct kreplicas *rm); // when all logs are closed

// Finds a partition that can serve. NULL: there is none, and *error is for the client. epoch: the
// leader epoch that the client has sent, or -1.
struct kreplica *kreplica_find(struct kreplicas *rm, struct slice topic, int32_t index,
                               int32_t epoch, int16_t *error);
// The same for a replica in any role. t may be NULL.
struct kreplica *kreplica_find_open(const struct ktopic *t, int32_t index, int16_t *error);
// What a task has seen of a log; `appended`: so many bytes are new in it.
void kreplica_on_work(const struct kwork *w, size_t appended);
void kreplicas_on_task(struct ktask *t); // the same for all logs of a task that appends nothing
// An event for the core of a partition. Its actions are carried out.
void kreplica_step(struct kreplicas *rm, struct kreplica *p, struct kpart_event ev);
// A step of the core, and no operation: w->done comes from this step or from a later one.
void kreplica_await_commit(struct kreplica *p, int64_t offset, struct kcommit_wait *w);
void kreplica_count(struct kreplica *p, int what, int64_t n); // what: KTRAFFIC_*
void kreplicas_listen(struct kreplicas *rm,
                      struct kreplica_listener *l); // before the first update
