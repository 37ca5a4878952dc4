// SPDX-License-Identifier: Apache-2.0
//
// Kafka's features (KIP-584): protocols that are on or off for a whole cluster, at some level.
#pragma once

#include <stdint.h>

enum kfeature {
    KFEATURE_GROUP,       // 1: the consumer protocol (KIP-848)
    KFEATURE_TRANSACTION, // 1: flexible records in __transaction_state; 2: KIP-890
    KFEATURE_SHARE,       // 1: share groups (KIP-932); 2: with dead letters
    KFEATURE_ELR,         // 1: eligible leader replicas (KIP-966)
    KFEATURES
};

struct kfeatures {
    int64_t epoch;             // grows with each change; 0: the cluster has never had levels
    int16_t levels[KFEATURES]; // 0: off
};
