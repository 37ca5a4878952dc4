// SPDX-License-Identifier: Apache-2.0
//
// What a controller of Apache Kafka tells this broker: LeaderAndIsr, StopReplica, UpdateMetadata.
//
// Requests are taken only from a registered broker of Apache Kafka.
#pragma once

#include "broker/base/update.h"
#include "broker/wire/api.h"

struct kreplica;
struct kreplicas;

struct kfrom_controller {
    int32_t epoch;        // the greatest of a controller so far
    bool offline_changed; // a partition has entered or left the state KREPLICA_OFFLINE
    int32_t offline_n;    // replicas, as the cluster was told
};

// These return the error for the response.
int16_t kfrom_controller_check_sender(struct kreplicas *rm, int32_t controller, int32_t epoch,
                                      int64_t broker_epoch);
int16_t kfrom_controller_take_state(struct kreplicas *rm,
                                    const struct leader_and_isr_request_topic *t,
                                    const struct leader_and_isr_request_partition *from);
int16_t kfrom_controller_stop(struct kreplicas *rm, struct slice topic, int32_t index,
                              int32_t epoch, bool deletes);
// Whether the replica has stopped, and its log is deleted if that was requested.
bool kfrom_controller_has_stopped(const struct kreplicas *rm,
                                  const struct stop_replica_response_partition_error *e);

// A decision on a partition. replicas_n 0: not told.
void kreplica_on_leader_and_isr(struct kreplicas *rm, struct kreplica *p,
                                struct kcluster_partition is);
// NULL: the cluster's news have not brought it yet, or no longer have it.
struct kreplica *kreplica_get(const struct kreplicas *rm, struct slice topic, int32_t index);
void kreplicas_report_offline(
    struct kreplicas *rm); // ends a round: the controller hears of offline replicas
void kfrom_controller_on_change(struct kreplicas *rm); // after it has changed
