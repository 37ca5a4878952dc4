// SPDX-License-Identifier: Apache-2.0
//
// The ways in which the producers of Java and librdkafka choose a record's partition.
#pragma once

#include "base/slice.h"

// librdkafka's names, in the order of the enum.
#define KPARTITIONER_NAMES \
    "murmur2_random murmur2 consistent_random consistent fnv1a_random fnv1a random"

enum kpartitioner {
    KPARTITIONER_MURMUR2_RANDOM, // Java's default
    KPARTITIONER_MURMUR2,
    KPARTITIONER_CONSISTENT_RANDOM, // librdkafka's default
    KPARTITIONER_CONSISTENT,
    KPARTITIONER_FNV1A_RANDOM,
    KPARTITIONER_FNV1A,
    KPARTITIONER_RANDOM,
    KPARTITIONER_ROUND_ROBIN,
    KPARTITIONER_STICKY
};

// The key may be null. -1: the key does not decide.
int32_t kpartitioner_of_key(enum kpartitioner how, struct slice key, int32_t partitions);
