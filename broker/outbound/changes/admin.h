// SPDX-License-Identifier: Apache-2.0
//
// struct kadmin: requests changes of the cluster, and waits until the metadata show them.
#pragma once

#include "broker/metadata/metadata.h"
#include "broker/outbound/changes/auto_create.h"
#include "broker/outbound/changes/placement.h"

struct kadmin {
    struct env *env;
    struct kloop *loop;
    const struct ksettings *set;
    struct kmetadata *meta;
    struct kpeers *peers;
    struct kcluster_port cluster;
    uint64_t last_id;                     // of a change
    struct knames changes;                // that wait for their results, by id
    struct kpurgatory waits;              // for the metadata
    uint64_t checked_version;             // of the metadata, when `waits` were last checked
    uint64_t placed;                      // grows with each partition that this broker has placed
    LIST_HEAD(, kpending_change) backlog; // the changes of requests that have no result yet
    size_t backlog_bytes;
    struct kforward_slot forwarded[KFORWARD_SLOTS];
    struct kauto_create auto_create;
    struct kinternal_check internal[KINTERNAL_TOPICS];
    struct {
        int64_t first, left; // of the block in use
        int64_t next_block;
        bool has_next;
        struct kchange change; // for the next block
    } ids;                     // of producers
    struct {
        struct ktimer timer;
        struct kchange last; // of the sweep
        bool is_hastened, is_behind;
        size_t creations; // requests that wait for their new tokens
    } tokens;             // token_changes.c
};

// The caller has set all members up to `cluster`.
void kadmin_init(struct kadmin *admin);
void kadmin_fini(struct kadmin *admin);
void kadmin_run(struct kadmin *admin); // in each round: continues what waits for the metadata

// Makes the next round check what waits, even if the metadata have not changed.
static inline void kadmin_recheck(struct kadmin *admin)
{
    admin->checked_version = 0; // versions begin at 1
}

// ---- pending.c

void kpending_free_backlog(struct kadmin *admin);

// ---- producer_ids.c

void kproducer_ids_begin(struct kadmin *admin);
// The next unused id, until kproducer_ids_take() consumes it. -1: none is available at present.
int64_t kproducer_ids_next(struct kadmin *admin);
void kproducer_ids_take(struct kadmin *admin);
