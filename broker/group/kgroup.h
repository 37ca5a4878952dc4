// SPDX-License-Identifier: Apache-2.0
//
// kgroup: the coordinator of consumer groups (Kafka's classic protocol) as a pure function: event
// in, actions out. One struct kgroup_coord serves the groups of all partitions of
// __consumer_offsets that this broker leads.
//
//   server                           kgroup
//     REQUEST (a decoded message) ->
//                                 <- ANSWER, in this step or in a later one
//                                 <- WRITE (a batch for a partition of __consumer_offsets)
//     WRITTEN ->
//                                 <- ANSWER to the request that had to be durable first
//     LOAD, RECORDS ..., LOADED ->         the partition is led here now
//     UNLOAD ->                            it no longer is
//                                 <- ANSWER NOT_COORDINATOR to members that waited; commits get
//                                    the result of their write
//     TICK when kgroup_next() says so ->   only a TICK ends a session or a rebalance. It comes
//                                          after the requests of the same round, which may be
//                                          heartbeats
//
// It serves JoinGroup, SyncGroup, Heartbeat, LeaveGroup, OffsetCommit, OffsetFetch, ListGroups,
// DescribeGroups, DeleteGroups and OffsetDelete in all versions of broker/wire/api.def; also
// version 0 of OffsetCommit and OffsetFetch, for which Kafka has another place. The server
// answers FindCoordinator itself: the coordinator of a group is the leader of partition
// ktext_partition_by() of __consumer_offsets.
//
// The caller guarantees:
// - Each WRITE is followed by one WRITTEN, also after an UNLOAD, and the batches of a partition are
//   appended in the order of their actions.
// - What RECORDS brings begins with the start of the log and includes every batch that was written
//   before the LOAD. After an UNLOAD nothing of the former load comes any more.
// - A request, with all that it points to, stays as it is until its ANSWER has come. Exactly one
//   comes for each.
#pragma once

#include "base/mtime.h"
#include "broker/coord/action.h"

struct kgroup_settings {
    uint64_t seed;              // random: for member ids and tables
    int32_t session_min_ms;     // group.min.session.timeout.ms
    int32_t session_max_ms;     // group.max.session.timeout.ms
    int32_t initial_delay_ms;   // group.initial.rebalance.delay.ms
    int32_t members_max;        // group.max.size
    int32_t metadata_max;       // offset.metadata.max.bytes, which counts UTF-16 units
    int64_t retention_ms;       // offsets.retention.minutes
    int64_t retention_check_ms; // offsets.retention.check.interval.ms
};

struct kgroup_settings kgroup_settings_default(void); // Kafka's defaults, seed 0

struct kgroup_request {
    int16_t key, version;
    struct slice client_id;   // of the request's header
    struct slice client_host; // its IP address as text
    const void *msg;          // the request's struct of kmsg.h
    // OffsetCommit, OffsetFetch, OffsetDelete: an error for each partition that msg names, in its
    // order, such as UNKNOWN_TOPIC_OR_PARTITION. The answer repeats it, and the partition is left
    // alone. NULL: there is none.
    const int16_t *refused;
    // An OffsetCommit that counts when a transaction is committed, as TxnOffsetCommit wants it. The
    // request and its answer are those of OffsetCommit.
    bool in_txn;
    int64_t producer_id;
    int16_t producer_epoch;
};

enum kgroup_event_type {
    KGROUP_REQUEST,   // request
    KGROUP_GONE,      // request: its client has gone. If it waits for other members, its ANSWER
                      // comes now. A member whose id the client has not been told is removed
    KGROUP_TICK,      // `now` may have reached the time of kgroup_next()
    KGROUP_WRITTEN,   // write, error: the batch is committed (as with acks=all), or has failed
    KGROUP_LOAD,      // partition, partitions: this broker leads it now. RECORDS and LOADED follow
    KGROUP_RECORDS,   // partition, batches: the next whole ones of its log, from the start on
    KGROUP_LOADED,    // partition, error: that was all; or the log could not be read
    KGROUP_UNLOAD,    // partition: led elsewhere, or this broker stops. Also while it is loading
    KGROUP_TXN_ENDED, // partition, producer_id, commit: the marker is committed there
    KGROUP_TOPIC_GONE // topic: it was deleted, and offsets in it mean nothing any more
};

struct kgroup_event {
    enum kgroup_event_type type;
    struct mono now;
    struct wall wall;
    const struct kgroup_request *request;
    uint64_t write;
    int16_t error; // enum kerr; 0: none
    int32_t partition;
    int32_t partitions; // LOAD: how many __consumer_offsets has. The number of the first LOAD holds
                        // until no partition is loaded, since another one moves all groups
    bool former_hash;   // LOAD: see ktext_partition_by(). It holds for as long as that number
    struct slice batches;
    struct slice topic;
    int64_t producer_id;
    bool commit;
};

// The actions of one step, in order. What they point to is valid until the next step.
struct kgroup_out {
    struct kaction *actions;
    size_t n;
    bool other_hash; // LOADED: the partition has records that were stored with the other hash
};

struct kgroup_coord;

struct kgroup_coord *kgroup_new(const struct kgroup_settings *s);
void kgroup_free(struct kgroup_coord **c); // requests that wait get no answer: UNLOAD first
void kgroup_step(struct kgroup_coord *c, const struct kgroup_event *ev, struct kgroup_out *out);
// Whether and when the next TICK is due.
bool kgroup_next(const struct kgroup_coord *c, struct mono *at);
void kgroup_check(const struct kgroup_coord *c); // invariants, after every step in tests
