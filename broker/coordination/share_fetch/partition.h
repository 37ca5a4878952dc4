// SPDX-License-Identifier: Apache-2.0
//
// struct kshare_partition: a share partition at the leader of its partition. It joins the core with
// the replica, the durable state, and the slots of the members.
//
// It is loaded when a member first fetches from it. It is dropped when no slot is left and all is
// written, or at once when the leadership ends or the coordinator fences it. The next fetch loads
// it again. Locks are not stored, so a drop ends them.
#pragma once

#include "broker/base/group_config.h"
#include "broker/coordination/runtime/share_state.h"
#include "broker/coordination/share_fetch/listing.h"
#include "broker/coordination/share_fetch/session.h"

struct kshare_partition {
    struct kname key; // first: `id` and then `group`
    struct kshares *rt;
    struct kshare_slot_id id;
    struct slice group;
    struct kreplica *replica;
    struct kreplica_watch watch;
    int32_t latest_epoch; // of the replica
    struct kgroup_config config;
    uint64_t config_version; // of the metadata

    bool is_loaded;
    struct kshare core; // if it is loaded
    int32_t state_epoch;
    struct kshare_state_op op;
    // The numbers of the last operations that have begun, have succeeded, and a slot waits for.
    uint64_t op_begun, op_done, op_wanted;
    struct ksearch *search; // for the start offset, by time; NULL: none is in flight
    struct mono retry_at;   // of the next attempt at the coordinator

    struct klisting *listing, *reading; // each may be NULL
    struct kletters *letters;           // NULL: none are in flight
    int64_t letters_delay_ms;           // 0 unless the last attempt has failed
    int32_t letters_refused;            // in the last batch, if it was too large
    struct mono letters_at;

    struct kshare_slots slots, waiting, unconfirmed;
    size_t waiting_n;
    struct ktimer timer;
    bool is_due;
    TAILQ_ENTRY(kshare_partition) due_link;
    uint8_t text[];
};

// Attaches the slot to its share partition, which begins to load if it is new. The replica must
// lead. Returns the error for the member.
int16_t kshare_partition_join(struct kshare_slot *x, struct kreplica *replica);
// Returns whether the slot may acquire records. Nobody tells the leader when a group is reset or
// deleted, and the session of a former member may keep the old state loaded. So a slot that begins
// to fetch waits for an operation that begins later, which the coordinator fences in that case.
bool kshare_partition_admit(struct kshare_slot *x);
// Returns the share partition of a slot that is not attached, or NULL if nobody has loaded it.
struct kshare_partition *kshare_partition_get(const struct kshare_slot *x);
void kshare_partition_configure(struct kshare_partition *p); // takes the group's present settings
void kshare_partition_set_due(struct kshare_partition *p);
// Makes the fetched slots ready, and their fetches due. The error may be NONE.
void kshare_partition_wake_all(struct kshare_partition *p, int16_t error);

// The two halves of the work for a partition that is due. The first brings the core up to date.
// The second begins reads and writes of the state and dead letters, or frees the partition.
void kshare_partition_refresh(struct kshare_partition *p);
void kshare_partition_continue(struct kshare_partition *p);

struct kshare_supply kshare_partition_supply(struct kshare_partition *p);

// Returns the offset below which the group reads.
static inline int64_t kshare_partition_limit(const struct kshare_partition *p)
{
    return kpart_limit(&p->replica->core, p->config.reads_committed);
}
