// SPDX-License-Identifier: Apache-2.0
//
// The levels of the feature metadata.version. A level decides which records a cluster writes.
#pragma once

#include "broker/base/features.h"
#include "broker/cluster/kraft/record.h"

#define KRAFT_LEVEL_FEATURE   "metadata.version"
#define KRAFT_VERSION_FEATURE "kraft.version"

enum kraft_level {
    KRAFT_LEVEL_MIN = 7, // 3.3-IV3, the lowest of Kafka 4
    KRAFT_LEVEL_MIGRATION = 8,
    KRAFT_LEVEL_SCRAM = 11,
    KRAFT_LEVEL_TRANSACTIONS = 13,
    KRAFT_LEVEL_TOKENS = 14,
    KRAFT_LEVEL_CONTROLLERS = 15,
    KRAFT_LEVEL_DIRECTORIES = 17,
    KRAFT_LEVEL_3_9 = 21,
    KRAFT_LEVEL_ELR = 23,
    KRAFT_LEVEL_CORDONS = 30,
    KRAFT_LEVEL_CONTROLLER_REMOVAL = 33,
    KRAFT_LEVEL_MAX = KMETADATA_VERSION_MAX // 4.4-IV2, the highest that was tested
};

const char *kraft_level_name(int16_t level); // "3.9-IV0"; NULL: not from MIN to MAX
// The level of "3.9-IV0", or the highest of "3.9" or "3.9.1". 0: there is none.
int16_t kraft_level_find(struct slice name);
// ERR_UNSUPPORTED: the level is not from MIN to MAX.
must_check enum err kraft_level_check(int16_t level, struct buf *why);
// The version in which a cluster at this level writes a type. -1: it has no such record.
int16_t kraft_level_version(int16_t level, enum kraft_type type);
