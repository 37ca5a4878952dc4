// SPDX-License-Identifier: Apache-2.0
//
// struct quorum_loop: the second loop of a node with process.roles, as in broker/main/embedded.c.
// It runs the real struct kquorum on a second env of the node's host. So a crash, a pause, a
// partition or a full disk hits the broker and the voter together.
//
// The socket pair of the node's libreeve client is a connection to PORT_CLIENT of its own host.
#pragma once

#include "broker/cluster/quorum/quorum.h"
#include "sim/broker/loop.h"

enum { PORT_CONTROLLER = 9093 };

struct quorum_loop {
    struct loop loop; // first
    const struct ksettings *set;
    struct kformat format;
    struct kquorum *quorum; // NULL: it does not run
    uint32_t pairs;         // the listener for socket pairs
    bool is_stopping;
};

// l->set and l->format must be filled.
must_check enum err quorum_loop_start(struct quorum_loop *l, struct host *h);
bool quorum_loop_on_event(struct quorum_loop *l, const struct env_event *ev); // false: not its own
// Stops the whole process if the quorum has failed.
void quorum_loop_turn(struct quorum_loop *l);
bool quorum_loop_stop(struct quorum_loop *l); // called after each turn, until it returns true
void quorum_loop_drop(struct quorum_loop *l); // while the host goes down
