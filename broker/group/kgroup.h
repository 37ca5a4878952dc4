// SPDX-License-Identifier: Apache-2.0
//
// kgroup: the coordinator of consumer groups (Kafka's classic protocol) as a pure function: event
// in, actions out. One struct kgroup_coord serves the groups of all partitions of
// __consumer_offsets that this broker leads.
//
//   runtime                          kgroup
//     REQUEST (a decoded message) ->
//                                 <- RESPOND, in this step or in a later one
//                                 <- WRITE (a batch for a partition of __consumer_offsets)
//     WRITTEN ->
//                                 <- RESPOND to the request that had to be durable first
//     LOAD, RECORDS ..., LOADED ->   this broker leads the partition
//     UNLOAD ->                      its leadership has ended
//                                 <- RESPOND NOT_COORDINATOR to waiting members; commits get the
//                                    result of their write
//     TICK at the deadline ->        only a TICK ends a session or a rebalance
//
// It serves JoinGroup, SyncGroup, Heartbeat, LeaveGroup, OffsetCommit, OffsetFetch, ListGroups,
// DescribeGroups, DeleteGroups and OffsetDelete in all versions of broker/wire/api.def; also
// version 0 of OffsetCommit and OffsetFetch, whose offsets Kafka keeps in ZooKeeper.
#pragma once

#include "broker/coord/step.h"

struct kgroup_settings {
    uint64_t seed; // random: for tables
    uint64_t salt; // random: member ids follow from both, so they do not give the seed away
    int32_t session_min_ms;     // group.min.session.timeout.ms
    int32_t session_max_ms;     // group.max.session.timeout.ms
    int32_t initial_delay_ms;   // group.initial.rebalance.delay.ms
    int32_t members_max;        // group.max.size
    int32_t metadata_max;       // offset.metadata.max.bytes, which counts UTF-16 units
    int64_t retention_ms;       // offsets.retention.minutes
    int64_t retention_check_ms; // offsets.retention.check.interval.ms
    size_t memory_limit;        // for kbudget_share()
};

struct kgroup_coord;

struct kgroup_coord *kgroup_new(const struct kgroup_settings *s);
void kgroup_free(struct kgroup_coord **c); // waiting requests get no response: UNLOAD first
void kgroup_step(struct kgroup_coord *c, const struct kcoord_event *ev, struct kcoord_out *out);
void kgroup_check(const struct kgroup_coord *c); // invariants, after every step in tests
