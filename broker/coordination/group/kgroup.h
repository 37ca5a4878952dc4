// SPDX-License-Identifier: Apache-2.0
//
// kgroup: the coordinator of classic, consumer, share and streams groups as a pure function:
// event in, actions out. One struct kgroup_coord serves the groups of all partitions of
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
//                                 <- RELOAD after a failed write of a consumer group
//     TOPIC, TOPIC_GONE ->           each topic of the cluster, and each change of it
//     FEATURES ->                    groups whose protocol is off become classic ones
//                                 <- SHARE_STATE: initialize or delete the state of a share group
//     SHARE_STATE (the results) ->
//     TICK at the deadline ->        only a TICK ends a session or a rebalance
//
// It serves the requests in the table of step.c, in all versions of broker/wire/api.def; also
// version 0 of OffsetCommit and OffsetFetch, whose offsets Kafka keeps in ZooKeeper.
#pragma once

#include "broker/coordination/group/common/settings.h"

struct kgroup_coord;

struct kgroup_coord *kgroup_new(const struct kgroup_settings *s);
void kgroup_free(struct kgroup_coord **c); // waiting requests get no response: UNLOAD first
void kgroup_step(struct kgroup_coord *c, const struct kcoord_event *ev, struct kcoord_out *out);
void kgroup_check(const struct kgroup_coord *c);        // invariants, after every step in tests
void kgroup_check_owners(const struct kgroup_coord *c); // no partition has two owners

struct kgroup_states {
    size_t all, empty, not_ready, assigning, reconciling, stable;
};

struct kgroup_stats {
    size_t classic, share; // groups
    struct kgroup_states consumer, streams;
    size_t members_bytes;
    uint64_t assignments, reloads; // since the start
};

struct kgroup_stats kgroup_stats(const struct kgroup_coord *c); // visits all groups

bool kgroup_is_loaded(const struct kgroup_coord *c, int32_t partition); // of __consumer_offsets
bool kgroup_is_share(const struct kgroup_coord *c, struct slice group_id);
bool kgroup_had_members(const struct kgroup_coord *c, struct slice group_id);
// -1: the group has none in this partition.
int64_t kgroup_committed(struct kgroup_coord *c, struct slice group_id, struct slice topic,
                         int32_t partition);
// Visits the groups of a partition of __consumer_offsets one after the other, if it is loaded.
// Returns false if there is no such partition.
bool kgroup_visit_positions(const struct kgroup_coord *c, int32_t partition,
                            kgroup_position_fn *visit, void *ctx);
// Visits the offsets that the loaded groups have committed in a topic, in no order.
void kgroup_visit_topic(const struct kgroup_coord *c, struct slice topic,
                        const struct kmsg_uuid *id, kgroup_position_fn *visit, void *ctx);
// Returns the internal topics that a streams group lacks, with all their texts in the arena.
struct create_topics_request kgroup_missing_topics(const struct kgroup_coord *c,
                                                   struct slice group_id, struct arena *a);
