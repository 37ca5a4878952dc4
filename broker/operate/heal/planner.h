// SPDX-License-Identifier: Apache-2.0
//
// The working state of one plan, and the calls between the files of this folder.
#pragma once

#include "broker/operate/balance/balance.h"
#include "broker/operate/heal/heal.h"

// A disk takes replicas up to this many points below self.healing.disk.percent, and gives them away
// down to there. The gap keeps replicas from going back and forth.
enum { KHEAL_DISK_MARGIN = 5 };

enum { KHEAL_SHOWN_ROUNDS = 3 }; // within which the facts show the effect of a move

// What follows from the facts of a broker.
struct kheal_standing {
    bool is_up, is_gone;
    bool has_lost_disk; // its offline replicas count as gone
    bool has_offline;
    bool is_spurned;  // a user has cancelled a move to it
    int32_t rack;     // the index of the first broker in its rack; -1: none
    int32_t replicas; // that it has or is getting
    int64_t growth;   // bytes that moves are bringing to it
};

struct kheal_planner {
    struct kheal_cluster *c;
    struct arena *mem;
    struct kheal_standing *brokers;
    bool has_racks;    // each running broker has one
    int32_t moving_n;  // the planner's moves in progress
    bool is_disturbed; // a user's reassignment is in progress
    const char *obstacle;
};

// All moves for one cause, the most urgent first.
struct kheal_remedy {
    int32_t broker; // an index; -1: none
    const char *reason;
    struct kheal_move *moves;
    int32_t moves_n;
};

// ---- facts.c

const char *kheal_duration(struct arena *a, int64_t ms);
bool kheal_is_moving(const struct kheal_partition *x);
bool kheal_is_settled(const struct kheal_partition *x); // all are in sync, and its size is known
const struct kheal_replica *kheal_replica_at(const struct kheal_partition *x, int32_t broker);
bool kheal_leaves(const struct kheal_partition *x, const struct kheal_replica *r); // by our move
bool kheal_is_on_full_disk(const struct kheal_cluster *c, const struct kheal_replica *r);
bool kheal_may_lead(const struct kheal_planner *p, int32_t broker);
// The bytes that the broker can take before a disk is `percent` full; negative: it takes nothing.
int64_t kheal_room(const struct kheal_planner *p, int32_t broker, int64_t percent);
// Counts the move in the growth of its new brokers. False: one of them has no room for it.
bool kheal_reserve(struct kheal_planner *p, const struct kheal_move *m, int64_t percent);
void kheal_obstruct(struct kheal_planner *p, const char *reason,
                    const char *why); // the first stays
struct kbalance_partition kheal_pinned(struct arena *mem, const struct kheal_partition *x);
// The cluster for the balancer. All partitions are pinned, and are where their moves lead. Brokers
// without room are fenced, and `spare` further ones are leaving.
struct kheal_balance {
    struct kbalance_cluster cluster;
    struct kbalance_broker *brokers;
    struct kbalance_partition *partitions;
};
struct kheal_balance kheal_balance_of(const struct kheal_planner *p, enum kbalance_goal goal,
                                      int64_t percent, int32_t spare);

// ---- judge.c

void kheal_take_brokers(struct kheal_planner *p); // fills `brokers`
void kheal_judge(struct kheal_planner *p);        // updates the records and watches
bool kheal_may_lose_replicas(const struct kheal_planner *p, int32_t broker); // because it is slow

// ---- evict.c

bool kheal_is_lost(const struct kheal_planner *p, const struct kheal_replica *r);
struct kheal_remedy kheal_replace_lost(struct kheal_planner *p);
struct kheal_remedy kheal_vacate_slow(struct kheal_planner *p);
struct kheal_remedy kheal_relieve_disk(struct kheal_planner *p);
void kheal_note_leaving(struct kheal_planner *p); // after the round's moves are marked
struct kheal_remedy kheal_spread_racks(struct kheal_planner *p);

// ---- fill.c

struct kheal_remedy kheal_fill(struct kheal_planner *p);

// ---- leaders.c

struct kheal_remedy kheal_demote_slow(struct kheal_planner *p);
struct kheal_remedy kheal_even_traffic(struct kheal_planner *p);
