// SPDX-License-Identifier: Apache-2.0
//
// Opens, configures, closes and deletes the log of a replica as the metadata require.
//
//   ELSEWHERE -> OPENING <-> OPEN -> CLOSING -> ELSEWHERE
//                   '-> OFFLINE <-------'       the log cannot be opened, or its directory failed
//
// A replica changes its role by way of OPENING, so that the tasks of the former role end first.
#pragma once
#include "broker/replication/partition/missed_cut.h"
#include "broker/replication/replica/replica.h"

// Begins the next change of state that the latest leader and ISR require, if there is one.
void kreplica_update(struct kreplica *p);
// The leader of a mirror ends its role, sets its tail aside, and takes the role again. No change
// of the ISR may be in flight, and no record of its epoch may be cut.
void kreplica_rewind(struct kreplica *p, int64_t offset);
// The same for an offset above the start that is only in the bucket. The log goes on there with
// copies of these epochs and this snapshot of the producers.
void kreplica_rewind_into_bucket(struct kreplica *p, int64_t offset,
                                 const struct plog_epochs *epochs, struct slice producers);
void kreplica_configure(struct kreplica *p); // the same, after an update of the topic
// The cuts that its link has made or is making. The bucket's objects count only up to them.
struct kmissed_cuts kreplica_cuts(const struct kreplica *p);
bool kreplica_is_in_sync(const struct kreplica *p);
void kreplica_free(struct kreplica *p); // its log must be closed
struct plog_conf kreplicas_log_conf(const struct kreplicas *rm, const struct ktopic_conf *c);
bool kreplicas_back_up(const struct ktopic_conf *conf); // whether such a topic has backups
// Retries the logs that could not be opened for lack of space.
void kreplicas_reopen(struct kreplicas *rm);
// Takes the replicas from a topic that was removed. Each is freed when its log is closed.
void kreplicas_abandon(struct ktopic *t);
// Reports a topic that is being deleted to the cluster when none of its logs is left here.
void kreplicas_report_deleted(struct kreplicas *rm, struct ktopic *t);
