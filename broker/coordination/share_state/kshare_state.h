// SPDX-License-Identifier: Apache-2.0
//
// kshare_coord: the share coordinator as a pure function: event in, actions out. It keeps the
// durable state of the share partitions whose partitions of __share_group_state this broker leads.
//
//   runtime                          kshare_coord
//     REQUEST, REQUEST ... ->              the state in memory changes at once
//     TICK at the deadline ->              which is now
//                                 <- WRITE: one record for each share partition that has changed
//     WRITTEN ->
//                                 <- RESPOND, RESPOND ...
//                                 <- WRITE: what has changed meanwhile
//     TICK at the deadline ->
//                                 <- PRUNE: the front of the log is not needed any more
//
// The `msg` of a request is a struct kshare_state_request, and that of its response a struct
// kshare_state_result. `refused` points to an error if the topic or partition does not exist.
//
// Beyond step.h, the caller guarantees that all RECORDS are committed.
#pragma once

#include "broker/coordination/frame/step.h"
#include "broker/coordination/share_state/request.h"

struct kshare_coord_settings {
    uint64_t seed;       // random: for tables
    int32_t updates_max; // share.coordinator.snapshot.update.records.per.snapshot
    int32_t prune_ms;    // share.coordinator.state.topic.prune.interval.ms
    int32_t cold_ms;     // share.coordinator.cold.partition.snapshot.interval.ms
    size_t bytes_max;    // KLIMIT_SHARE_STATE_BYTES, or less in tests
    // Finds the topics that were deleted while no broker had their state loaded. It only reads.
    bool (*has_topic)(const void *topics, const struct kmsg_uuid *id);
    const void *topics;
};

struct kshare_coord_stats {
    size_t states, bytes;
    uint64_t changes, records, failed_writes; // since the start
};

struct kshare_coord;

struct kshare_coord *kshare_coord_new(const struct kshare_coord_settings *s);
void kshare_coord_free(struct kshare_coord **c); // waiting requests get no response
void kshare_coord_step(struct kshare_coord *c, const struct kcoord_event *ev,
                       struct kcoord_out *out);
struct kshare_coord_stats kshare_coord_stats(const struct kshare_coord *c);
// Visits the start offsets that the loaded share partitions of a topic have, in no order.
void kshare_coord_visit_topic(const struct kshare_coord *c, const struct kmsg_uuid *id,
                              void (*visit)(void *ctx, const struct share_state_key *key,
                                            int64_t start),
                              void *ctx);
void kshare_coord_check(const struct kshare_coord *c); // invariants, after every step in tests
