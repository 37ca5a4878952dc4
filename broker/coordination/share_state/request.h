// SPDX-License-Identifier: Apache-2.0
//
// What is asked of the share coordinator about one share partition, and what it answers. Kafka's
// requests 83 to 87 are lists of these.
#pragma once

#include "broker/wire/kmsg.h"

enum kshare_state_verb {
    // state_epoch, start_offset: creates the state or replaces it. A repetition changes nothing.
    KSHARE_STATE_INITIALIZE,
    // leader_epoch, log_epochs: fences earlier leaders, forgets the offsets that the log has lost,
    // and returns the whole state.
    KSHARE_STATE_READ,
    // state_epoch, leader_epoch, start_offset, complete_count, batches: merges them into the state.
    KSHARE_STATE_WRITE,
    // state_epoch: deletes the state unless it has a higher one. With 0 it deletes any state.
    KSHARE_STATE_DELETE,
    // Returns the state without its batches. It has start_offset -1 if there is none.
    KSHARE_STATE_SUMMARY,
    KSHARE_STATE_VERBS
};

// The numbers are Kafka's.
enum kshare_record_state {
    KSHARE_AVAILABLE,
    KSHARE_ACQUIRED,
    KSHARE_ACKNOWLEDGED,
    KSHARE_ARCHIVING,
    KSHARE_ARCHIVED
};

// The durable state of a share partition, or a change of it.
//
// A write only moves the state forward, so writes may be repeated and reordered. The start offset
// never falls. For each offset the higher delivery count wins, and then the higher delivery state.
struct kshare_state {
    int32_t state_epoch;
    int32_t leader_epoch;   // the offsets are those of this leader's log; -1: none has read them
    int64_t start_offset;   // -1: share.auto.offset.reset has yet to decide it
    int32_t complete_count; // records from start_offset on that are acknowledged or archived, or -1
    // In a result they are sorted, do not overlap, and begin at start_offset or later.
    const struct share_state_batch *batches;
    int32_t batches_n;
    // Where the epochs of the leader's log begin, in ascending order. The last entry has epoch
    // INT32_MAX and the end of the log. The list is not stored.
    const struct share_log_epoch *log_epochs;
    int32_t log_epochs_n;
};

struct kshare_state_request {
    enum kshare_state_verb verb;
    struct share_state_key key; // group_id, topic_id, partition
    struct kshare_state state;  // the members that the verb names
};

struct kshare_state_result {
    // FENCED_LEADER_EPOCH: a later leader has read the state. FENCED_STATE_EPOCH: the state was
    // initialized again. INVALID_REQUEST: mostly, there is no state. After any other error a change
    // may or may not take effect.
    int16_t error;
    struct slice message;      // explains the error; may be null
    struct kshare_state state; // for READ and SUMMARY
};

// One partition in a list: first what is asked, then the result.
struct kshare_state_item {
    struct share_state_key key;
    struct kshare_state_result is;
};

struct kshare_state_list {
    enum kshare_state_verb verb;
    struct kshare_state_item *items; // of one group
    int32_t n;
};
