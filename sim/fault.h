// SPDX-License-Identifier: Apache-2.0
//
// The faults of the storm: which exist, when they happen, and when they end.
//   FAULT(id, name)
#pragma once

#include <stdbool.h>
#include <stdint.h>

#define FAULTS_LIST                    \
    FAULT(POWER, "power-cut")          \
    FAULT(POWER_IN_JOB, "cut-in-job")  \
    FAULT(KILL, "kill")                \
    FAULT(RESTART, "restart")          \
    FAULT(FULL, "disk-full")           \
    FAULT(SLOW, "slow-disk")           \
    FAULT(STUCK, "stuck-disk")         \
    FAULT(ROT, "rot")                  \
    FAULT(ERRORS, "disk-errors")       \
    FAULT(PAUSE, "process-pause")      \
    FAULT(CLOCK, "clock-step")         \
    FAULT(CUT, "connection-cut")       \
    FAULT(FREEZE, "network-freeze")    \
    FAULT(STALL, "slow-reader")        \
    /* of ensembles: */                \
    FAULT(SPLIT, "partition")          \
    FAULT(ONE_WAY, "one-way-path")     \
    FAULT(PARTIAL, "partial-network")  \
    FAULT(LONG_WAY, "slow-path")       \
    FAULT(PEER_CUT, "peer-cut")        \
    FAULT(FORGET, "forgotten-idle")    \
    FAULT(MANY_DOWN, "majority-down")  \
    FAULT(MANY_IN_JOB, "majority-job") \
    FAULT(ALL_RESTART, "all-restart")  \
    FAULT(LOSS, "lost-disk")           \
    FAULT(HAND_OVER, "hand-over")      \
    /* that aim at sessions: */        \
    FAULT(CLIENT_CUT, "client-cut")    \
    FAULT(SYNCS, "slow-syncs")         \
    FAULT(ZONE, "zone-cut")            \
    FAULT(NARROW, "narrow-path")       \
    FAULT(CHAIN, "election-chain")     \
    FAULT(HICCUP, "hiccup")            \
    /* of Kafka clusters: */           \
    FAULT(AWAY, "service-away")        \
    FAULT(EXPIRY, "lost-session")      \
    FAULT(OUTAGE, "long-outage")       \
    FAULT(NEW_DISK, "new-disk")        \
    FAULT(BAD_FILES, "bad-files")      \
    FAULT(LAST_ONE, "last-replica")    \
    FAULT(LATE_WRITE, "late-proposal") \
    FAULT(KILLED, "killed-broker")     \
    FAULT(FROZEN, "frozen-broker")     \
    FAULT(ISOLATED, "isolated-broker") \
    FAULT(BAD_LINK, "bad-link")        \
    FAULT(CUT_OFF, "cut-off-broker")   \
    FAULT(HANGING, "hanging-disk")     \
    FAULT(MUTE, "mute-controller")     \
    FAULT(SUSPICION, "wrong-suspect")  \
    FAULT(STORE, "faulty-store")       \
    FAULT(APART, "clusters-apart")     \
    /* of quorums: */                  \
    FAULT(WIPE, "wiped-voter")         \
    FAULT(CATCH_UP, "cut-catch-up")    \
    FAULT(WIPE_MANY, "wiped-majority") \
    FAULT(BLACKOUT, "blackout")        \
    FAULT(LEADER, "leader-down")       \
    FAULT(VOTERS, "voter-change")      \
    FAULT(MOVE, "new-address")         \
    /* drills of Kafka clusters: */    \
    FAULT(TOTAL_CRASH, "total-crash")  \
    FAULT(LOST_NODE, "lost-node")      \
    FAULT(NODE_DOWN, "node-down")      \
    FAULT(MOVED, "moved-nodes")        \
    FAULT(OLD_BROKERS, "old-brokers")  \
    FAULT(OLD_TREE, "old-metadata")    \
    FAULT(EMPTY, "empty-disks")        \
    FAULT(UNMOUNTED, "unmounted")      \
    FAULT(RESTORE, "lost-cluster")

enum fault_kind {
#define FAULT(id, name) FAULT_##id,
    FAULTS_LIST
#undef FAULT
        FAULTS
};

_Static_assert(FAULTS <= 64, "a bit for each");

static inline uint64_t fault_bit(int k)
{
    return (uint64_t)1 << k;
}

struct world;

struct faults {
    uint32_t targets_n; // the first hosts; faults of the others are only those of the network
    int64_t mean_gap_ns;
    bool is_paused;         // the storm has a break
    int64_t healed_ns;      // when the storm ended
    int64_t clock_stood_ns; // until when a monotonic clock last stood still; 0: none has
    int64_t hiccup_ns;      // the length of the last one
    uint32_t hiccup_host;
    uint32_t chain;          // how many of the next leaders lose their links
    int64_t epoch;           // the highest one that a server has accepted
    uint32_t paths_gen;      // the number of changes of paths so far
    unsigned weight[FAULTS]; // drawn per seed, so that seeds differ
};

const char *fault_name(enum fault_kind k);
void faults_init(struct world *w, uint32_t targets_n);
void faults_init_sessions(struct world *w); // adds the faults that aim at sessions
int64_t faults_draw_drift(struct world *w); // of a clock, in ppm
// Whether an ensemble with leases has only hiccups, one at a time, or no faults.
bool faults_are_mild(const struct world *w);
bool faults_are_on(const struct world *w);
void faults_on_epoch(struct world *w, uint32_t host, int64_t accepted); // after each turn
void faults_strike(struct world *w);                                    // SCHED_FAULT
void faults_end(struct world *w, enum fault_kind k, uint32_t host);     // SCHED_UNFAULT
// fault_net.c
bool fault_is_of_net(enum fault_kind k);
void fault_net_strike(struct world *w, enum fault_kind k);
void fault_net_stall(struct world *w, uint32_t host, int64_t for_ns); // its paths to other hosts
void fault_net_end(struct world *w, enum fault_kind k, uint32_t at);
void fault_net_heal(struct world *w);

void faults_end_later(struct world *w, enum fault_kind k, uint32_t at, int64_t in_ns);
int64_t faults_up_to(struct world *w, int64_t ms);
void faults_heal(struct world *w); // ends the storm
