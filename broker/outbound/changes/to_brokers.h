// SPDX-License-Identifier: Apache-2.0
//
// The requests that this broker, as the controller, sends to brokers of Apache Kafka.
// broker/cluster/controller decides their content.
#pragma once

#include "broker/outbound/changes/change.h"

// Takes an update of type TO_BROKER. Its outcome is sent as a change of type BROKER_RESPONSE.
void kto_brokers_send(struct kadmin *admin, struct kcluster_update *n);
