// SPDX-License-Identifier: Apache-2.0
//
// struct ledger: what the controllers of a world have committed, and which of them have it. It
// looks at each node after each turn, and checks these properties:
//
// - A quorum is founded again only if no disk has a copy of the earlier one's data.
// - Each epoch has one leader, which begins with all that is committed.
// - The trees of all nodes that serve are equal at equal zxids.
// - A majority of the voters that elect a leader have regained all that they had lost.
#pragma once

#include "broker/cluster/quorum/parts.h"
#include "sim/world.h"

struct ledger_node {
    int32_t id;
    bool is_controller;
    bool has_copy; // its disk has data of the present quorum
    bool has_data; // it has served since its last loss
    bool serves;   // at its last turn
    int64_t owed;  // it has lost its data, and has not regained this zxid; 0: nothing
    int64_t lost_ns;
    int64_t zxid; // the last one that it has served
    bool leads;
    int64_t epoch, elected_ns;
};

struct ledger {
    struct world *w;
    struct ledger_node nodes[HOSTS_MAX]; // by host
    char founding_id[KID_TEXT + 1];      // empty: there is none yet
    uint32_t histories;                  // that have ended, because every copy was lost
    int64_t zxid, epoch;
    struct host *leader;   // of that epoch
    struct kvoters voters; // the newest ones
    struct ledger_state {
        int64_t zxid;
        uint64_t digest;
    } *states; // ascending
    size_t states_n, states_cap;
};

struct ledger *ledger_new(struct world *w);
void ledger_free(struct ledger **l);
void ledger_add(struct ledger *l, struct host *h, const struct ksettings *set);

void ledger_follow(struct ledger *l, struct host *h, const struct kquorum *q);
void ledger_on_exit(struct ledger *l, const struct host *h);

// Whether the quorum must recover by itself if this host loses its data now.
bool ledger_allows_loss(const struct ledger *l, const struct host *h);
void ledger_on_loss(struct ledger *l, const struct host *h);
