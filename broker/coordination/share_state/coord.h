// SPDX-License-Identifier: Apache-2.0
//
// The inside of the share coordinator.
//
// Memory is ahead of the log. A request changes its entry at once and waits for the entry's next
// record. Each partition has one write in flight, and the next one has a single record for all that
// has happened to an entry meanwhile. So the more acknowledgements come, the fewer records each one
// costs.
//
// A failed write is not undone. Its requests learn that their changes may or may not take effect,
// and its entries get snapshots, which are right whether or not the log has the failed records.
#pragma once

#include <sys/queue.h>

#include "broker/coordination/frame/frame.h"
#include "broker/coordination/share_state/batches.h"
#include "broker/coordination/share_state/kshare_state.h"

enum { KSHARE_RECORD_SNAPSHOT, KSHARE_RECORD_UPDATE }; // the types of keys

// A request that waits for a record.
struct kshare_waiter {
    STAILQ_ENTRY(kshare_waiter) link;
    const struct kcoord_request *request;
    struct kshare_state_result result; // if the record is committed; its message is static
    struct share_state_batch batches[];
};
STAILQ_HEAD(kshare_waiters, kshare_waiter);

// The state of a share partition.
struct kshare_entry {
    struct kname name;          // first: the key as text
    struct share_state_key key; // its group id is the beginning of the name
    struct kshare_part *part;
    TAILQ_ENTRY(kshare_entry) link, changed_link, sent_link;
    bool exists; // false: it is deleted, and waits for its tombstone
    int32_t state_epoch, leader_epoch, complete_count;
    int32_t fence; // the highest leader epoch, which an initialization does not reset
    int64_t start_offset;
    struct kshare_batches batches;
    bool lacked_topic; // at the last upkeep

    // What the log has.
    int64_t needed_from;             // earlier records are not needed to load the entry
    struct mono snapshot_at;         // when that snapshot was written or loaded
    int32_t snapshot_epoch, updates; // the latter since the snapshot
    int64_t created_ms;              // the time of the last snapshot that had a change

    // The next record, if is_changed.
    bool is_changed, needs_snapshot;
    struct kshare_batches changes; // for an update
    struct kshare_waiters waiters;

    // The record in flight, if is_sent.
    bool is_sent, sent_snapshot;
    struct kshare_waiters sent_waiters;
};
TAILQ_HEAD(kshare_entries, kshare_entry);

struct kshare_write {
    struct kframe_write base; // first
    struct kshare_part *part; // NULL: it was unloaded
    int32_t records;
};

// A partition of __share_group_state.
struct kshare_part {
    int32_t index;
    struct kshare_entries entries; // by needed_from
    size_t entries_n;
    struct kshare_entries changed, sent;
    struct kshare_write *write; // in flight, or NULL
    int16_t write_error;        // of the last write
    int64_t end;                // the offset behind the last record that is known to be committed
    // At the last upkeep: the first offset that was needed, and the one before which it has pruned.
    int64_t prunable, pruned;
    struct ktimer flush, upkeep;
};

enum { KSHARE_TIMER_FLUSH, KSHARE_TIMER_UPKEEP };

struct kshare_coord {
    struct kframe frame; // first
    struct kshare_coord_settings set;
    struct knames entries;
    struct kshare_part *parts;
    struct kshare_coord_stats stats;
};

// ---- entry.c

struct kshare_entry *kshare_entry_find(const struct kshare_coord *c, struct slice name);
// The new entry does not exist yet.
struct kshare_entry *kshare_entry_add(struct kshare_coord *c, struct slice name,
                                      const struct share_state_key *key);
// Its waiters get NOT_COORDINATOR.
void kshare_entry_drop(struct kshare_coord *c, struct kshare_entry *e);
// Replaces the state, which may be NULL to delete it.
void kshare_entry_reset(struct kshare_coord *c, struct kshare_entry *e,
                        const struct kshare_state *state);
struct kshare_state kshare_entry_state(const struct kshare_entry *e);
// Notes that the committed batch at this offset has the entry's last snapshot.
void kshare_entry_on_snapshot(struct kshare_coord *c, struct kshare_entry *e, int64_t offset);
// Replaces a list of an entry with a copy of another one.
void kshare_entry_keep(struct kshare_coord *c, struct kshare_batches *to,
                       struct kshare_batches from);
// The request gets its response with the entry's next record.
void kshare_entry_await(struct kshare_coord *c, struct kshare_entry *e,
                        const struct kcoord_request *r, struct kshare_state_result result);
void kshare_waiters_end(struct kshare_coord *c, struct kshare_waiters *all, int16_t error);

// ---- requests.c

void kshare_coord_on_request(struct kshare_coord *c, const struct kcoord_request *r);

// ---- write.c

// Has the entry's next record written.
void kshare_coord_change(struct kshare_coord *c, struct kshare_entry *e);
void kshare_coord_flush(struct kshare_coord *c, struct kshare_part *part);
void kshare_coord_on_written(struct kshare_coord *c, const struct kcoord_event *ev);

// ---- upkeep.c

void kshare_coord_upkeep(struct kshare_coord *c, struct kshare_part *part);
void kshare_coord_on_topic_gone(struct kshare_coord *c, const struct kmsg_uuid *id);

// ---- load.c

void kshare_coord_begin_load(struct kshare_coord *c, const struct kcoord_event *ev);
bool kshare_coord_take(void *coord, int32_t partition, const struct kbatch *b,
                       const struct krecord *r);
void kshare_coord_end_load(struct kshare_coord *c, int32_t partition, int16_t error);
void kshare_coord_unload(struct kshare_coord *c, int32_t partition);
