// SPDX-License-Identifier: Apache-2.0
//
// What the assignors share: an assignment in progress. Members are numbered in their sorted order,
// and partitions through all subscribed topics.
//
// Topics with the same subscribers form a pool. Its partitions are interchangeable, so an assignor
// first decides how many of them each subscriber gets, and only then which ones. Most groups have
// one pool.
#pragma once

#include "broker/coordination/assign/kassign.h"

// The members that have a partition.
struct kplan_holder {
    int32_t member;
    struct kplan_holder *next;
};

// A subscriber of a pool.
struct kplan_seat {
    int32_t member;
    int32_t had, quota; // partitions of the pool: in the last assignment, and in the next one
};

struct kplan_pool {
    struct kplan_seat *seats; // in the order of the members
    int32_t *partitions;      // ascending
    int32_t seats_n, partitions_n;
};

struct kplan {
    struct arena scratch;
    struct kassign_member **members;
    struct kplan_pool *pools; // those with few seats first, then by their first topic
    int32_t members_n, pools_n, topics_n;
    int32_t *pool_of_topic;  // -1: the topic has no subscriber or no partition
    int32_t *first_of_topic; // the number of its partition 0; one more element ends the last topic
    int32_t *topic_of_partition;
    struct kplan_holder **last, **next; // for each partition, in the two assignments
    int32_t *seat_of_member;            // in the pool of the latest kplan_enter()
    // For kplan_deal(), with room for the seats of any pool.
    int64_t *credit;
    struct kplan_turn {
        int32_t member, wanted;
    } *turns;
};

// Returns false if the pools have too many seats. The plan is freed then.
bool kplan_init(struct kplan *p, const int32_t *partitions_of_topic, int32_t topics_n,
                struct kassign_member *members, int32_t members_n);
// Writes the members' targets into the arena, and frees the plan.
void kplan_finish(struct kplan *p, struct arena *a);

int32_t *kplan_numbers(struct kplan *p, int32_t n); // zeroed, and freed with the plan
void kplan_enter(struct kplan *p, const struct kplan_pool *pool);
void kplan_grant(struct kplan *p, int32_t partition, int32_t member);

// Sets `had` of the pool's seats. A partition with several holders counts for one of them.
void kplan_count(struct kplan *p, struct kplan_pool *pool);
// Grants each partition of the pool to one seat, as their quotas say, and moves as few as possible.
void kplan_deal(struct kplan *p, const struct kplan_pool *pool);
