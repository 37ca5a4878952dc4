// SPDX-License-Identifier: Apache-2.0
//
// What this broker as the controller tells brokers of Apache Kafka. broker/controller decides it;
// here it becomes their requests UpdateMetadata, LeaderAndIsr and StopReplica.
#pragma once

#include "broker/base/update.h"

struct kadministration;

// Takes over news of type ORDERS. The cluster gets an ask KCLUSTER_OBEYED for it.
void korders_on_news(struct kadministration *admin, struct kcluster_news *n);
