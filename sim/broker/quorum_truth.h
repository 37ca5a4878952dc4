// SPDX-License-Identifier: Apache-2.0
//
// struct quorum_truth: what the controllers of a world have committed, and which of them have it.
// It looks at each node after each turn, and checks these properties:
//
// - A quorum is founded again only if no disk has a copy of the earlier one's data.
// - Each epoch has one leader, which begins with all that is committed.
// - The trees of all nodes that serve are equal at equal zxids.
// - A majority of the voters that elect a leader have regained all that they had lost.
// - A node whose disk has had a successor does not serve.
#pragma once

#include "broker/cluster/quorum/parts.h"
#include "sim/world.h"

struct quorum_truth_node {
    int32_t id;
    bool is_controller;
    bool has_copy;    // its disk has data of the present quorum
    bool has_data;    // it has served since its last loss
    bool is_replaced; // its disk is one that has had a successor
    bool serves;      // at its last turn
    int64_t owed;     // it has lost its data, and has not regained this zxid; 0: nothing
    int64_t lost_ns;
    int64_t zxid; // the last one that it has served
    bool leads;
    int64_t epoch, elected_ns;
};

struct quorum_truth {
    struct world *w;
    struct quorum_truth_node nodes[HOSTS_MAX]; // by host
    char founding_id[KID_TEXT + 1];            // empty: there is none yet
    uint32_t histories;                        // that have ended, because every copy was lost
    int64_t zxid, epoch;
    struct host *leader;   // of that epoch
    struct kvoters voters; // the newest ones
    struct quorum_truth_state {
        int64_t zxid;
        uint64_t digest;
    } *states; // ascending
    size_t states_n, states_cap;
};

struct quorum_truth *quorum_truth_new(struct world *w);
void quorum_truth_free(struct quorum_truth **qt);
void quorum_truth_add(struct quorum_truth *qt, struct host *h, const struct ksettings *set);

void quorum_truth_follow(struct quorum_truth *qt, struct host *h, const struct kquorum *q);
void quorum_truth_on_exit(struct quorum_truth *qt, const struct host *h);

// Whether the quorum must recover by itself if this host loses its data now.
bool quorum_truth_allows_loss(const struct quorum_truth *qt, const struct host *h);
void quorum_truth_on_loss(struct quorum_truth *qt, const struct host *h);
