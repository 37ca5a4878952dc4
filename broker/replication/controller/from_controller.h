// SPDX-License-Identifier: Apache-2.0
//
// Applies the requests of a controller of Apache Kafka: LeaderAndIsr, StopReplica, UpdateMetadata.
#pragma once
#include "broker/replication/replica/replica.h"

// These three return the error for the response. The sender must be a registered broker of Kafka.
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
void kfrom_controller_on_change(struct kreplicas *rm); // another broker is the controller
