// SPDX-License-Identifier: Apache-2.0
//
// Copies the znodes of a Kafka cluster from a running service into a snapshot. A client can read
// all positions of a znode: its zxids, versions and owner. So the copy keeps them, and needs no
// access to the files of the servers. Znodes of other programs are left out.
#pragma once

#include <stdio.h>

#include "base/err.h"
#include "base/log.h"
#include "reeve/reeve.h"

struct tree;

struct tree_copy {
    struct reeve *zk;
    const struct logger *log;
    const char *root;       // the path in zookeeper.connect, which the copy keeps; "": none
    const char *cluster_id; // for /cluster/id of the copy
    const char *other_top;  // without a root: another child of "/" to copy; NULL: none
    int32_t session_ms;     // for the owners of ephemeral znodes
    bool is_for_controllers;
    const struct reeve_acl *owners; // who may change the znodes, as with zookeeper.set.acl
    size_t owners_n;                // 0: everybody

    // Results.
    int64_t zxid; // the first of a new epoch
    size_t nodes;
};

// Nobody may change the znodes meanwhile. Logs the reason of a failure.
must_check enum err tree_copy_write(struct tree_copy *c, FILE *to);
must_check enum err tree_copy_read(struct tree_copy *c, struct tree **tree); // into memory
// Whether a copy can have this child of "/".
bool tree_copy_has_top(const char *root, const char *name);
