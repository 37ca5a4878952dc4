// SPDX-License-Identifier: Apache-2.0
//
// check_tree: compares the servers with the model. The committed history gives the order
// (committed.h, trail.h), the clients know their requests, and the model decides again. It checks:
// - Each record of the history is a request that a client has sent, once and in the order of its
//   session, or an event that the server may cause: the expiry of a silent session, the deletion of
//   a container or TTL node that is due.
// - Writes are linearizable: if a write was answered before another one was sent,
//   it has the lower zxid.
// - After a start, from time to time and at the end, each tree equals the model at its zxid, node
//   by node: data, stat, ACL, sessions, digest.
//
// It also resolves requests without an answer: the history has all of such a request or nothing.
#pragma once

#include "sim/committed.h"
#include "sim/model.h"

struct world;
struct host;

struct check_tree {
    struct model *model;
    struct committed committed;
    struct arena arena; // memory for one record
    uint64_t follows;
    int64_t answered; // the highest zxid of a write that was answered
    int64_t epoch;    // the newest epoch with a leader
    uint32_t epoch_leader;
    int64_t *led; // all epochs with a leader
    size_t led_n, led_cap;
    int64_t counted_ns; // when check_session_turn() last counted
};

struct check_tree *check_tree_new(void);
void check_tree_free(struct check_tree **c);
// The operator has given up all that came after this zxid.
void check_tree_rewind(struct check_tree *c, int64_t zxid);

void check_tree_record(struct check_tree *c, struct world *w, struct slice record); // the next one
void check_tree_boot(struct check_tree *c, struct host *h);   // the server has recovered
void check_tree_follow(struct check_tree *c, struct host *h); // after each turn of the server
// The host has sent this zxid to a client.
void check_tree_told(struct check_tree *c, struct host *h, int64_t zxid);
void check_tree_compare(struct check_tree *c, struct host *h);
// The faults are long over: every server serves and has the whole history.
void check_tree_equal(struct check_tree *c, struct world *w);
// all clients have left: checks what remains
void check_tree_end(struct check_tree *c, struct world *w);
