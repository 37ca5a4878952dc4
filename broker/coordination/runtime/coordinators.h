// SPDX-License-Identifier: Apache-2.0
//
// struct kcoordinators: this broker's coordinators of groups, transactions and share partitions.
#pragma once

#include "broker/base/timers.h"
#include "broker/coordination/runtime/marker_sender.h"
#include "broker/coordination/runtime/orphans.h"
#include "broker/coordination/runtime/runtime.h"
#include "broker/coordination/runtime/share_state.h"

struct kmetadata_delta;

struct kcoordinators {
    struct env *env;
    struct kloop *loop;
    const struct ksettings *set;
    const struct kmetadata *meta;
    struct kauth *auth;
    struct kstore *store;
    struct kpeers *peers;
    struct kadmin *admin;
    struct kreplicas *replicas;
    struct kcoordinator groups, txns, shares;
    struct kshare_state_client share_state;
    LIST_HEAD(, kshare_errand) errands; // of share groups: see share_task.c
    struct kmarker_sender marker_sender;
    struct korphans orphans;
    struct ktimer next_round; // ensures a call of kcoordinators_run() when work is left for it
    uint64_t verifications;   // the number of the latest verification
};

// The caller has set all members up to `replicas`.
void kcoordinators_init(struct kcoordinators *rt);
void kcoordinators_fini(struct kcoordinators *rt);
void kcoordinators_on_metadata(struct kcoordinators *rt, const struct kmetadata_delta *d);
void kcoordinators_run(struct kcoordinators *rt); // ends a round

// While commits are held, no coordinator of this broker decides one. The EndTxn requests wait
// without an error, and their transactions do not time out. So the caller must bound the hold.
void kcoordinators_hold_commits(struct kcoordinators *rt, bool holds);
// Whether this partition of __transaction_state is loaded here.
bool kcoordinators_has_txns(const struct kcoordinators *rt, int32_t partition);
// Visits the transactions whose commit is decided or being written, and whose markers are not all
// acknowledged. A group shows a transaction's offsets before its marker is acknowledged.
void kcoordinators_visit_commits(const struct kcoordinators *rt,
                                 void (*each)(void *ctx, struct slice transactional_id,
                                              int64_t decided_ms),
                                 void *ctx);

// Whether operations have begun since kcoordinators_run(), which should not wait for the next turn.
static inline bool kcoordinators_are_due(const struct kcoordinators *rt)
{
    return rt->share_state.has_news;
}
