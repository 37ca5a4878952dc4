// SPDX-License-Identifier: Apache-2.0
//
// Makes extreme requests for a ZooKeeper server, and the extreme tree that they are aimed at.
// Requests are made from the tables of opcodes and records: the name of a field says which values
// it gets. An opcode without a record, or a field with an unknown name, aborts until this file
// knows it.
#pragma once

#include "base/rng.h"
#include "wire/jute.h"

// What the requests of one series have in common.
struct zshape {
    int32_t op;
    int32_t inner[2]; // the operations of a multi, which alternate
    int target;       // the part of the tree
    int acl;          // the kind of ACLs
    size_t items;     // operations of a multi, or paths of a vector
    size_t data_bytes, acl_entries;
    int32_t flags, number; // of a create; any other mode, type or limit
    bool is_repeated;      // all name the same node
    bool is_damaged;       // some requests have a wrong byte
    uint64_t bits;         // for the boolean fields
};

struct zgenerate {
    struct rng rng;
    size_t shrink; // 1: the full size; otherwise counts are divided by it
    struct zshape shape;
    int64_t cursor;    // for a request of the next page
    size_t named;      // nodes that the series has named
    size_t ephemerals; // of the present call
    size_t dropped;    // bytes that it has generated and that did not fit into their multis
    uint32_t series;   // so far
    size_t sessions;   // extreme ones in the present series
    int32_t xid;
    struct arena mem;
};

void zgenerate_fini(struct zgenerate *g);
// A number from 1 to `max`: often `max`, otherwise of any order of magnitude.
size_t zgenerate_count(struct zgenerate *g, size_t max);

// Appends the requests that create one part of the tree, and names it. The parts must be sent in
// order. Returns the number of nodes; 0: there is no such part.
size_t zgenerate_tree(struct zgenerate *g, size_t part, struct buf *out, struct buf *words);
// Draws the shape of a new series, and describes it.
void zgenerate_series(struct zgenerate *g, int32_t op, struct buf *words);
// Appends what a client sends before the series. With about session_bytes its session gets many
// identities, watches or ephemeral nodes, and `words` says which.
void zgenerate_prelude(struct zgenerate *g, size_t session_bytes, struct buf *out,
                       struct buf *words);
// Appends up to n requests of the series. It stops after the one that reaches bytes_max.
void zgenerate_requests(struct zgenerate *g, size_t n, size_t bytes_max, struct buf *out);
