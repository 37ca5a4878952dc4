// SPDX-License-Identifier: Apache-2.0
//
// struct node: one whole server without an operating system. It connects the layers below:
//
//   env events -> serve -> submits -> prep -> zab -> disk -> zab -> apply -> serve -> env
//
// Everything runs on the core thread, in node_step. node_turn ends a round of events: it gives the
// log's batch to the disk, and packets and answers to the network. work.h describes the parts.
#pragma once

#include "config/config.h"
#include "env.h"

struct node;

// Recovers the data directory and listens. A failure has been logged, with what to do about it.
must_check enum err node_new(struct env *env, const struct config *cfg, struct node **node);
void node_free(struct node **n);

void node_step(struct node *n, const struct env_event *ev);
// After each batch of events (and at least when the env's timer fires).
void node_turn(struct node *n);
// Answers the plain reads of clients between steps, on any thread.
struct env_reader node_reader(const struct node *n);
// True when a stop (ENV_STOP) is finished: connections are closed, and the log is synced. failed:
// the server could not go on, because its disk failed, and the process should exit with an error.
bool node_stopped(const struct node *n, bool *failed);
// Begins to hand the leadership over. Returns NULL, or the reason for a refusal.
const char *node_hand_over(struct node *n);

// Where it serves clients in plaintext and with TLS, after node_new. Port 0: it does not.
const struct net_addr *node_client_addr(const struct node *n);
const struct net_addr *node_secure_addr(const struct node *n);
struct tree;
const struct tree *node_tree(const struct node *n); // for checkers
void node_check(const struct node *n);              // invariants of all parts

// What this server is to its ensemble, for checkers.
struct node_view {
    bool serving; // what its tree shows is committed
    bool leading;
    int64_t epoch; // current; 0 when standalone
};
struct node_view node_view(const struct node *n);
