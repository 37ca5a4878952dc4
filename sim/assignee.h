// SPDX-License-Identifier: Apache-2.0
//
// struct assignee: a consumer's side of both protocols of groups, without any I/O. The simulated
// clusters and the tests of the group coordinator use it to check that a partition has one owner.
//
// A consumer owns a partition from the response that assigns it until it gives it up, or until its
// lease ends. The lease runs from the last request that was answered without asking for a change,
// for the shorter of the session timeout and the rebalance timeout. No coordinator may remove a
// member earlier.
#pragma once

#include "broker/wire/api.h"

enum { ASSIGNEE_TOPICS_MAX = 4, ASSIGNEE_PARTITIONS_MAX = 16, ASSIGNEE_ID_MAX = 96 };

enum assignee_protocol { ASSIGNEE_CONSUMER, ASSIGNEE_EAGER, ASSIGNEE_COOPERATIVE };

struct assignee_topic {
    const char *name;
    struct kmsg_uuid id;
    int32_t partitions;
};

// In a set of partitions, a topic has the bits from its index times ASSIGNEE_PARTITIONS_MAX.
struct assignee {
    // Set by the caller.
    const char *group, *instance; // the second may be NULL
    const struct assignee_topic *topics;
    int topics_n;
    int32_t timeout_ms;  // of the session and of a rebalance
    unsigned subscribed; // a bit for each topic; assignee_rejoin() follows a change
    bool by_pattern;     // with the consumer protocol

    enum assignee_protocol protocol;
    char id[ASSIGNEE_ID_MAX];
    int32_t epoch; // or generation
    enum { ASSIGNEE_JOINS, ASSIGNEE_SYNCS, ASSIGNEE_STAYS } state;
    bool sends_all, sends_owned; // in its next ConsumerGroupHeartbeat
    bool is_unanswered;          // its last heartbeat of the consumer protocol
    uint64_t owned, assigned, claimed;
    int64_t sent_ms, lease_ms;
    struct assignee_plan { // what a classic leader assigns
        char id[ASSIGNEE_ID_MAX];
        uint64_t partitions;
    } plan[64];
    int32_t plan_n;
};

struct assignee_request {
    int16_t key, version;
    const void *msg;
};

// Begins as a new process. `id` is its member id if it has the consumer protocol.
void assignee_start(struct assignee *a, enum assignee_protocol protocol, const char *id);
struct assignee_request assignee_ask(struct assignee *a, struct arena *mem, int64_t now_ms);
struct assignee_request assignee_leave(struct assignee *a, struct arena *mem); // a start follows
// Takes the response to assignee_ask(). Returns its error, unless that is part of the protocol.
int16_t assignee_take(struct assignee *a, int16_t key, const void *response);
void assignee_on_lost(struct assignee *a); // the response will not come
void assignee_rejoin(struct assignee *a);  // the subscription or the topics have changed
void assignee_revoke(struct assignee *a);  // gives up what is no longer assigned
uint64_t assignee_owned(struct assignee *a, int64_t now_ms);
uint64_t assignee_partitions(const struct assignee *a, unsigned topics); // all that they have
