// SPDX-License-Identifier: Apache-2.0
//
// What this broker as the controller tells brokers of Apache Kafka. broker/controller decides it;
// here it becomes their requests UpdateMetadata, LeaderAndIsr and StopReplica.
#pragma once

#include "broker/base/update.h"

struct kadmin;

// Takes over news of type ORDERS. The cluster gets an ask KCLUSTER_BROKER_RESPONSE for it.
void kto_brokers_send(struct kadmin *admin, struct kcluster_update *n);
