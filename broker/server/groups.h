// SPDX-License-Identifier: Apache-2.0
//
// Consumer groups: the requests of clients go to the coordinator (broker/group), which decides and
// has its state in the partitions of __consumer_offsets.
#pragma once

#include "broker/base/timers.h"
#include "broker/group/kgroup.h"
#include "broker/server/request.h"
#include "broker/server/state_topic.h"

#define KGROUPS_TOPIC "__consumer_offsets"

struct kgroups {
    struct kgroup_coord *coord;
    struct ktimer tick;
};

extern const struct kstate_user kgroups_state;

void kgroups_init(struct kbroker *b);
void kgroups_fini(struct kbroker *b);
void kgroups_run(struct kbroker *b); // ends a round
void kgroups_on_timer(struct kbroker *b);
// The marker of a transaction is committed in a partition of __consumer_offsets.
void kgroups_on_txn_end(struct kbroker *b, int32_t partition, int64_t producer_id, bool commit);
void kgroups_on_topic_gone(struct kbroker *b, struct slice topic);
