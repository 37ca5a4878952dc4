// SPDX-License-Identifier: Apache-2.0
//
// The replication of `kbench node`. A leader sends the batches of a round to each other node in one
// frame, and gets an empty frame when they are written. An empty frame also opens the connection.
#pragma once

#include "options.h"
#include "topic.h"

struct replicas {
    struct link followers[OPTIONS_LIST_MAX];
    int followers_n;
    struct buf round; // a frame, to which topic_accept() adds
};

// The loops of the other nodes must be free to answer.
void replicas_init(struct replicas *r, const struct options *o);
// Returns when all nodes have written the round, and begins the next one.
void replicas_write(struct replicas *r, const struct topics *all);
// Takes over a connection on which a leader has sent its first frame.
void replicas_follow(struct link leader, const struct topics *all);
