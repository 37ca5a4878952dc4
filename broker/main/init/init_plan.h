// SPDX-License-Identifier: Apache-2.0
//
// The cluster that `reeve-broker init` describes, and the texts of its files.
//
// Nodes log in at each other with their certificates, on two listeners that clients cannot use. The
// administrator is a user of PLAIN, because a first user of SCRAM would need a format of each node.
#pragma once

#include "base/arena.h"
#include "base/buf.h"

enum { INIT_NODES_MAX = 1000, INIT_PASSWORD_LEN = 32 };

struct init_node {
    const char *host;     // in lower case, or an address in its shortest form
    const char *url_host; // the same, with brackets around IPv6
    int port;             // for clients; the next two are for controllers and replication
    bool is_loopback;
};

struct init_plan {
    struct arena mem;
    struct init_node nodes[INIT_NODES_MAX]; // the id of a node is its index plus 1
    int nodes_n;
    int controllers_n; // the first nodes
    int replicas_n;
    char password[INIT_PASSWORD_LEN + 1];
};

// Returns a number from 1 to `max`, or 0 if the text is none.
int init_plan_read_number(struct slice text, int max);
// Adds the node at HOST[:PORT].
bool init_plan_add(struct init_plan *p, struct slice address, struct buf *why);
bool init_plan_shares_machine(const struct init_plan *p, int index);

void init_plan_encode(const struct init_plan *p, struct buf *text);
bool init_plan_decode(struct init_plan *p, struct slice text, struct buf *why);

// `folder` has the files and the data of the node. NULL stands for the places of the package.
void init_plan_fmt_server(const struct init_plan *p, int index, const char *folder,
                          struct buf *text);
void init_plan_fmt_admin(const struct init_plan *p, struct slice authority_pem, struct buf *text);
