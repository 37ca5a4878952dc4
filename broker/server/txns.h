// SPDX-License-Identifier: Apache-2.0
//
// Transactions: the requests of producers go to the coordinator (broker/txn), which decides and has
// its state in the partitions of __transaction_state.
#pragma once

#include "broker/base/timers.h"
#include "broker/server/state_topic.h"
#include "broker/txn/ktxn.h"

#define KTXNS_TOPIC "__transaction_state"

struct kending; // a transaction whose partitions get markers

struct ktxns {
    struct ktxn_coord *coord;
    struct ktimer tick;
    TAILQ_HEAD(kendings, kending) endings, due; // all; those that kendings_run() has to look at
};

extern const struct kstate_user ktxns_state;

void ktxns_init(struct kbroker *b);
void ktxns_fini(struct kbroker *b);
void ktxns_run(struct kbroker *b); // ends a round
void ktxns_on_timer(struct kbroker *b);
// A request of this broker itself, which the coordinator answers at once. *msg is free afterwards.
void ktxns_ask(struct kbroker *b, int16_t key, int16_t version, const void *msg,
               void (*done)(struct kbroker *b, void *owner, const void *answer), void *owner);
void ktxns_on_marked(struct kbroker *b, uint64_t mark); // all partitions have theirs

// ---- endings.c

void kendings_add(struct kbroker *b, const struct kaction *mark);
void kendings_cancel(struct kbroker *b, int32_t partition); // of __transaction_state
void kendings_run(struct kbroker *b);
