// SPDX-License-Identifier: Apache-2.0
//
// The weight of a request: an estimate, before it is served, of the bytes that serving it touches.
// It decides which requests may pass others, and whether a write may follow reads that wait.
#pragma once

#include "tree/tree.h"
#include "wire/txn.h"

enum {
    WEIGHT_LIGHT = 16 * 1024,
    // Of the reads that may wait between two writes of a connection.
    WEIGHT_QUEUED_MAX = 256 * 1024,
    WEIGHT_UNKNOWN = WEIGHT_QUEUED_MAX + 1, // also the largest weight
    // The bytes of a connection's requests in process above which its reads count as heavy.
    WEIGHT_WRITTEN_MAX = 2 * 1024 * 1024,
    WEIGHT_FILTER_BITS = 4096
};

// The paths of the nodes that have been seen with more than WEIGHT_LIGHT bytes, and some others. It
// saves most reads that wait behind a write from looking up their node twice.
struct large_nodes {
    uint8_t bits[WEIGHT_FILTER_BITS / 8];
};

void large_nodes_put(struct large_nodes *l, struct slice path);
void large_nodes_on_commit(struct large_nodes *l, const struct txn *txn);

// `large` may be NULL. Otherwise a getData of a node that is not in it weighs nothing.
uint32_t weight_of(const struct tree *t, const struct large_nodes *large, int32_t op,
                   struct slice body);
