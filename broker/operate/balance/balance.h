// SPDX-License-Identifier: Apache-2.0
//
// The planner of reassignments: a function from a cluster's replicas to the moves that balance it,
// empty some brokers, or change the replication factor of topics.
//
// A plan has these aims. None is pursued at the cost of an earlier one, except that bytes cost
// copies:
//
//   1. The replicas of a partition are spread over the racks as evenly as possible.
//   2. The replicas of each topic are spread evenly over the brokers.
//   3. The brokers have equal numbers of replicas.
//   4. As few replicas as possible are copied.
//   5. The brokers have about the same bytes. This exchanges large replicas for small ones.
//
// Aims 2 to 4 then apply to the preferred leaders, which only change the order of replicas.
// "Evenly" means the least sum of squares. Aims 1 to 4 are met exactly, unless the cluster is so
// large that the search ends at its limit of work. The same input always gives the same plan.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/arena.h"

enum {
    KBALANCE_BROKERS_MAX = 2000,  // the planner has a table of all pairs
    KBALANCE_CELLS_MAX = 1 << 27, // and one of topics times brokers
};

enum kbalance_goal {
    KBALANCE_EVEN,   // may move any replica
    KBALANCE_DRAIN,  // moves only the replicas of brokers that leave
    KBALANCE_FACTOR, // only adds or removes replicas
};

struct kbalance_broker {
    int32_t id;
    int32_t rack;       // from 0 to below the number of brokers; -1: none or unknown
    int64_t free_bytes; // -1: unknown
    bool is_down;
    bool is_fenced;   // it is down, but keeps its replicas in a drain and for a higher factor
    bool is_cordoned; // takes no replicas. KBALANCE_EVEN leaves its partitions alone
    bool is_leaving;  // only with KBALANCE_DRAIN
    bool is_new; // if a broker is, KBALANCE_EVEN copies only to such ones, and allows fenced ones
};

struct kbalance_partition {
    int32_t topic; // from 0, without gaps. The partitions of a topic follow each other
    int32_t replicas_n;
    const int32_t *replicas; // different indexes of brokers; the first is the preferred leader
    int64_t bytes;           // of one replica; at most 2^44
    bool is_pinned;          // counts, but does not change
};

struct kbalance_cluster {
    enum kbalance_goal goal;
    const struct kbalance_broker *brokers;
    const struct kbalance_partition *partitions;
    int32_t brokers_n, partitions_n;
    int32_t factor; // of KBALANCE_FACTOR; at least 1
    // Two brokers have about the same bytes if they differ by at most this share of the mean, or by
    // at most tolerance_bytes.
    int32_t tolerance_percent;
    int64_t tolerance_bytes;
    bool keeps_replicas; // KBALANCE_EVEN changes only the leaders
    bool ignores_racks;  // the two refusals about racks do not apply
};

enum kbalance_refusal {
    KBALANCE_OK,
    KBALANCE_TOO_LARGE,
    KBALANCE_FEW_BROKERS, // `partition` needs more brokers than take replicas
    KBALANCE_NOT_OPEN,    // `partition` would keep a replica on `broker`, which is down or cordoned
    KBALANCE_NO_RACK,     // `broker` has no rack, but others have
    KBALANCE_FEWER_RACKS, // a drain would leave `partition` in fewer racks
    KBALANCE_NO_ROOM,     // `broker` would grow by more than its free bytes
};

struct kbalance_move {
    int32_t partition; // an index
    int32_t replicas_n;
    const int32_t *replicas;
    int32_t copies; // how many of them are new
};

struct kbalance_load {
    int32_t replicas, leaders;
    int64_t bytes;
};

struct kbalance_plan {
    enum kbalance_refusal refusal;
    int32_t partition, broker;   // the indexes that a refusal names
    struct kbalance_move *moves; // in the order of the partitions; none after a refusal
    int32_t moves_n;
    struct kbalance_load *before, *after; // for each broker
};

// The plan's arrays are in the arena.
struct kbalance_plan kbalance_plan(const struct kbalance_cluster *c, struct arena *a);
