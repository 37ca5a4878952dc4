// SPDX-License-Identifier: Apache-2.0
//
// ktxn: the coordinator of transactions as a pure function: event in, actions out. One struct
// ktxn_coord serves the transactional ids of all partitions of __transaction_state that this broker
// leads.
//
//   server                           ktxn
//     REQUEST (a decoded message) ->
//                                 <- WRITE (a batch for a partition of __transaction_state)
//     WRITTEN ->
//                                 <- ANSWER
//                                 <- MARK: a transaction has ended, and its partitions get markers
//     MARKED (all have theirs) ->
//                                 <- WRITE
//     LOAD, RECORDS ..., LOADED ->         the partition is led here now
//                                 <- MARK for each transaction that was about to end
//     UNLOAD ->                            it no longer is, and its MARKs are void
//     TICK when ktxn_next() says so ->     a transaction has taken too long, or an id has expired
//
// It serves InitProducerId with a transactional id, AddPartitionsToTxn, AddOffsetsToTxn, EndTxn,
// DescribeTransactions and ListTransactions in all versions of broker/wire/api.def. The coordinator
// of an id is the leader of partition ktext_partition_by() of __transaction_state.
//
// The caller guarantees:
// - Each WRITE is followed by one WRITTEN, also after an UNLOAD, and the batches of a partition are
//   appended in the order of their actions.
// - What RECORDS brings begins with the start of the log and includes every batch that was written
//   before the LOAD. After an UNLOAD nothing of the former load comes any more.
// - A request, with all that it points to, stays as it is until its ANSWER has come. Exactly one
//   comes for each.
// - A partition refuses a marker whose coordinator epoch is lower than one that it has seen for the
//   producer.
#pragma once

#include "base/mtime.h"
#include "broker/coord/action.h"

struct ktxn_settings {
    uint64_t seed;          // random: for tables
    int32_t timeout_max_ms; // transaction.max.timeout.ms
    int64_t expiration_ms;  // transactional.id.expiration.ms
    size_t bytes_max;       // of memory for all ids; above it new ones get POLICY_VIOLATION
};

struct ktxn_settings ktxn_settings_default(void); // Kafka's defaults, seed 0

struct ktxn_request {
    int16_t key, version;
    const void *msg; // the request's struct of kmsg.h
    // AddPartitionsToTxn: an error for each partition that msg names, in its order, such as
    // UNKNOWN_TOPIC_OR_PARTITION. The answer repeats it, and none of that transaction is added.
    // NULL: there is none.
    const int16_t *refused;
    int32_t offsets_partition; // AddOffsetsToTxn: where __consumer_offsets has the group
};

enum ktxn_event_type {
    KTXN_REQUEST, // request
    KTXN_TICK,    // `now` may have reached the time of ktxn_next()
    KTXN_WRITTEN, // write, error: the batch is committed (as with acks=all), or has failed
    KTXN_MARKED,  // mark: every partition has its marker, or was deleted
    KTXN_LOAD,    // partition, partitions, epoch: this broker leads it now. RECORDS, LOADED follow
    KTXN_RECORDS, // partition, batches: the next whole ones of its log, from the start on
    KTXN_LOADED,  // partition, error: that was all; or the log could not be read
    KTXN_UNLOAD   // partition: led elsewhere, or this broker stops. Also while it is loading
};

struct ktxn_event {
    enum ktxn_event_type type;
    struct mono now;
    struct wall wall;
    const struct ktxn_request *request;
    int64_t fresh_id; // REQUEST: a producer id that nobody has had; -1: there is none at present
    uint64_t write, mark;
    int16_t error; // enum kerr; 0: none
    int32_t partition;
    int32_t partitions; // LOAD: how many __transaction_state has. The number of the first LOAD
                        // holds until no partition is loaded, since another one moves all ids
    bool former_hash;   // LOAD: see ktext_partition_by(). It holds for as long as that number
    int32_t epoch;      // LOAD: of this broker as the partition's leader
    struct slice batches;
};

// The actions of one step, in order. What they point to is valid until the next step.
struct ktxn_out {
    struct kaction *actions;
    size_t n;
    bool took_id;    // fresh_id belongs to a producer now
    bool other_hash; // LOADED: the partition has records that were stored with the other hash
};

struct ktxn_coord;

struct ktxn_coord *ktxn_new(const struct ktxn_settings *s);
void ktxn_free(struct ktxn_coord **c); // requests that wait for a write get no answer
void ktxn_step(struct ktxn_coord *c, const struct ktxn_event *ev, struct ktxn_out *out);
// Whether and when the next TICK is due.
bool ktxn_next(const struct ktxn_coord *c, struct mono *at);
// How long a WRITE may wait for the ISR: as long as its transaction may last.
int32_t ktxn_write_timeout_ms(const struct ktxn_coord *c, uint64_t write);
void ktxn_check(const struct ktxn_coord *c); // invariants, after every step in tests
