// SPDX-License-Identifier: Apache-2.0
//
// Both sides of ReadReplica, by which a broker gets verified batches of another replica.
#pragma once

#include "broker/outbound/peer/pool.h"
#include "broker/replication/replica/replica.h"
#include "broker/storage/scrub/excerpt.h"

// The side that asks. The caller zeroes it, and sets `done` and `owner`.
struct kscrub_ask {
    struct kpeers_call call; // first; it says whether the broker knows no such request
    void (*done)(struct kscrub_ask *a);
    void *owner;
    bool is_answered;
    struct read_replica_response response; // its batches are in `batches`
    struct buf batches;                    // the caller frees it

    struct kreplicas *rm;
    int32_t broker;
    struct read_replica_request request;
    uint8_t topic[PLOG_TOPIC_MAX];
    struct ktimer timer;
};

// `q` needs no topic and partition.
void kscrub_ask_begin(struct kscrub_ask *a, const struct kreplica *p, int32_t broker,
                      struct read_replica_request q);

// The side that answers.
struct kscrub_answer {
    struct kstore_job job; // first
    const struct read_replica_request *request;
    struct read_replica_response response; // valid during `done`
    void (*done)(struct kscrub_answer *a);
    void *owner;
    struct buf *spare; // memory that one answer leaves for the next

    struct kreplicas *rm;
    struct kstore_task task;
    struct kwork work;
    struct plog_excerpt excerpt;
};

// Returns an error, or else calls `done`.
int16_t kscrub_answer_begin(struct kreplicas *rm, struct kscrub_answer *a);
// Returns a replica whose log is open, or NULL and the error.
struct kreplica *kscrub_find(struct kreplicas *rm, struct slice topic, int32_t partition,
                             int16_t *error);
