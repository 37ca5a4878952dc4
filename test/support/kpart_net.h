// SPDX-License-Identifier: Apache-2.0
//
// Three replicas of one partition and the controller that assigns them, in one process. Each
// replica is a struct kpart with a log of small records. Messages wait in a queue until the test
// delivers them. Replicas crash and lose everything but their logs.
//
// After every step the invariants of replication are checked:
//   one leader per epoch; a record that was acknowledged is in the log of every in-sync replica;
//   two replicas that are in sync are equal below both high watermarks; each core's kpart_check().
#pragma once

#include "base/rng.h"
#include "broker/replication/partition/kpart.h"

enum {
    KPNET_NODES = 3,
    KPNET_RECORDS = 2000,
    KPNET_EPOCHS = 2000,
    KPNET_MESSAGES = 64,
    KPNET_LAG_MS = 500
};

struct kpnet_record {
    int32_t epoch;
    uint32_t value;
};

struct kpnet_producer {
    struct kpart_producer waits; // first
    uint32_t value;
};

enum kpnet_kind { KPNET_ASK, KPNET_ANSWER, KPNET_PROPOSAL, KPNET_VERDICT };

struct kpnet_message {
    enum kpnet_kind kind;
    int from, to; // nodes; to the controller: -1
    int life;     // of the node that asked
    int32_t epoch;
    uint32_t id;                 // ASK, ANSWER: of the question
    int64_t offset;              // ASK
    int32_t last_epoch;          // ASK
    int64_t high_watermark;      // ANSWER
    struct kpart_epoch_end ends; // ANSWER: where the logs part
    struct kpnet_record record;  // ANSWER
    bool has_record;             // ANSWER
    bool isr[KPNET_NODES];       // PROPOSAL
    int32_t version;             // PROPOSAL, VERDICT
    bool accepted;               // VERDICT
};

struct kpnet_node {
    bool up;
    int life; // how often it has started
    struct kpart core;
    struct kpnet_record log[KPNET_RECORDS];
    int64_t end;
    int64_t checkpoint; // high watermark of the last run
    uint32_t asks;      // id of the fetch that is with the leader; 0: none
    int32_t told;       // the epoch of the last assignment that it got
    struct kpnet_producer producers[KPNET_RECORDS]; // by offset
};

struct kpnet {
    struct rng rng;
    struct mono now;
    struct kpnet_node nodes[KPNET_NODES];
    struct kpnet_message messages[KPNET_MESSAGES];
    int messages_n;
    bool unclean; // unclean.leader.election.enable
    int64_t min_insync;
    struct {        // the controller
        int leader; // -1: none
        int32_t epoch, version;
        bool isr[KPNET_NODES];
    } is;
    int leaders[KPNET_EPOCHS];            // of each epoch, from 1; 0: none
    uint32_t acknowledged[KPNET_RECORDS]; // value of each offset; 0: not
    int64_t acknowledged_end;             // none from there on
    uint32_t questions, values, acks, elections, unclean_elections;
};

void kpnet_init(struct kpnet *n, uint64_t seed, int64_t min_insync, bool unclean);
void kpnet_fini(struct kpnet *n);

void kpnet_crash(struct kpnet *n, int node);
void kpnet_start(struct kpnet *n, int node);
// The controller looks who is up: elects a leader, takes the dead out of the in-sync replicas.
void kpnet_control(struct kpnet *n);
// It gives the partition to another in-sync replica, while the old leader may live on.
void kpnet_move_leader(struct kpnet *n);
void kpnet_assign(struct kpnet *n, int node);  // tells a node what the controller has decided
void kpnet_produce(struct kpnet *n, int node); // if it believes to be the leader
void kpnet_deliver(struct kpnet *n, int message);
void kpnet_lose(struct kpnet *n, int message);
void kpnet_tick(struct kpnet *n, int64_t ms);
void kpnet_check(const struct kpnet *n);
