// SPDX-License-Identifier: Apache-2.0
//
// struct sender: the batches of an idempotent or transactional producer, from their creation until
// they are acknowledged or have expired. It has up to five Produce requests in flight, and follows
// the rules of one of two clients:
//
//                               Java                          librdkafka
//   a request has               batches of all partitions     one batch
//   batches are retried         one at a time                 all at once
//   a batch is acknowledged     alone                         with all batches before it
//   OUT_OF_ORDER_SEQUENCE_NUMBER
//     for the oldest batch      is an error                   is fatal
//     for a later batch         is retried                    bumps the epoch
//   a batch expires             the epoch is bumped if a gap  bumps the epoch
//                               remains, for that partition
//
// A new epoch numbers the batches from 0 and sends them again. A transactional producer has to
// abort first, which is left to its role.
#pragma once

#include "sim/broker/user.h"

enum client_kind { JAVA, LIBRDKAFKA };

struct pending {
    size_t sent; // index in truth.sent
    int32_t sequence;
    int64_t expires_ns;
    bool tried, acknowledged;
};

// The batches for one partition of STEADY, oldest first. The oldest is not acknowledged.
struct window {
    struct pending batches[IN_FLIGHT_MAX];
    size_t n;
    size_t newest; // the next batch must be committed behind it; 0: none
    int32_t next_sequence;
    int16_t epoch;
    int16_t stored_epoch; // of the last batch that was acknowledged
    bool unresolved;      // Java: a batch has expired, and it is not known whether it is stored
    bool has_gap;         // Java: it is not
};

struct sender {
    struct user *user;
    enum client_kind client;
    int64_t delivery_timeout_ms;
    struct slice transactional_id;
    int64_t producer_id;
    int16_t epoch;
    struct window windows[STEADY_PARTITIONS];
    bool must_bump;
    bool has_version_2; // of transactions, which only Java has
    // Of this round: the batch that each request has for each partition. 0: none.
    size_t requests[IN_FLIGHT_MAX][STEADY_PARTITIONS];
    size_t answered;
};

// A new instance of the client, which has no producer id yet.
void sender_init(struct sender *s, struct user *u, struct slice transactional_id);
// Drops all batches.
void sender_set_producer(struct sender *s, int64_t producer_id, int16_t epoch);
// Creates a batch, unless the partition has too many. txn: index in truth.txns; 0: none.
void sender_add(struct sender *s, int32_t partition, size_t txn);
unsigned sender_partitions(const struct sender *s); // those with batches, as bits
// Begins a round: drops the batches that have expired. A transactional producer then looks at
// must_bump.
void sender_expire(struct sender *s);
// Sends batches to one leader, or uses the round to look for it.
void sender_send(struct sender *s);
// Returns an error that the client passes on to its application; 0: there is none.
int16_t sender_on_response(struct sender *s, const struct produce_response *response);
// Whether the client repeats the request of this round after an error.
bool sender_retries(struct sender *s, int16_t error);
