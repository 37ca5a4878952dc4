// SPDX-License-Identifier: Apache-2.0
//
// One round of the healer, and the calls between the files of this folder.
#pragma once

#include "broker/operate/healer/healer.h"

struct khealer_ask {
    struct kpeers_call call; // first
    struct khealer_round *round;
    int32_t id;
    struct describe_load_request request;
    bool is_open;
    enum kheal_report report;
    struct describe_load_response response; // a copy, with KHEAL_REPORTED
};

// What a partition of the planner is in the metadata.
struct khealer_place {
    struct slice topic; // a copy
    int32_t partition;
};

struct khealer_round {
    struct khealer *healer;
    struct arena mem;
    struct khealer_ask *asks; // by id
    int32_t asks_n, open_n;
    bool is_overdue; // the asks that are still open are late
    struct kheal_cluster cluster;
    struct khealer_place *places; // for each partition
    enum kheal_role *roles;       // for each broker, as it was stored
    struct mono observed;         // when the facts were taken
    struct kstore_task task;
    struct kheal_plan plan;
    struct kchange stored;
};

// ---- members.c

struct kheal_conf khealer_conf(const struct ksettings *set);
struct khealer_member *khealer_member_get(const struct khealer *h, int32_t id); // NULL: none
void khealer_members_update(struct khealer *h); // by the registrations
// Adds the brokers that only have replicas, and forgets those that are neither.
void khealer_members_complete(struct khealer *h, struct arena *mem);

// ---- facts.c

void khealer_take_facts(struct khealer_round *r); // fills `cluster` and `places`
void khealer_keep_watches(struct khealer_round *r);

// ---- stored.c: the entity KHEALING_ENTITY

struct kheal_record khealer_stored_record(const struct kmetadata *meta, int32_t id);
// Calls `take` for each stored move, with the ids of its brokers. Stops when that returns false.
typedef bool khealer_move_taker(void *owner, struct slice topic, int32_t partition,
                                const int32_t *ids, int32_t n);
bool khealer_stored_moves(const struct kmetadata *meta, khealer_move_taker *take, void *owner);
// Whether the partition is on the way to the replicas of a stored move.
bool khealer_is_stored_move(const struct kmetadata *meta, const struct kcluster_topic *t,
                            int32_t index);
// Returns the change that stores the round's records and moves. NULL: they are stored already.
struct kcluster_change *khealer_store(struct khealer_round *r);

// ---- tell.c

// "1,2,6", for indexes of brokers.
const char *khealer_fmt_brokers(struct arena *mem, const struct kheal_cluster *c,
                                const int32_t *brokers, int32_t n);
void khealer_tell_stored(struct khealer_round *r, const struct kcluster_update *result);
void khealer_tell(struct khealer_round *r, bool has_sent); // the events of the round
void khealer_forget_told(struct khealer *h);
