// SPDX-License-Identifier: Apache-2.0
//
// struct kbackup_draft: the next state of a partition's backup. It decides which pieces stay, and
// which offsets are copied from the log. These functions are pure.
//
//   begin, then: next -> the caller copies a piece -> add, until `next` ends the draft
#pragma once

#include "broker/replication/backup/state.h"

// The leader's log at one moment.
struct kbackup_log {
    const struct plog_epochs *epochs;
    int32_t leader_epoch;
    int64_t start, high_watermark, end;
    int64_t floor; // the records below are deleted, or are in tiered segments
    int64_t active_base, bytes, segments;
    int64_t tombstone_ms; // delete.retention.ms; -1: the topic is not compacted
    int64_t now_ms;
    bool is_damaged;
};

// The pieces are replaced from the front, which may take several states.
struct kbackup_rewrite {
    int64_t at; // where it goes on; -1: there is none
    int64_t began_ms;
};

// The state that is in the bucket, and what the leader knows beyond it.
struct kbackup_saved {
    struct kbackup_state state; // `writes` is 0 if there is none
    int64_t bytes;              // of its pieces
    int64_t sound_end;          // the bucket has lost the piece that begins here, if there is one
    int64_t empty_from;         // if it has no pieces: the log has no batch from here to its end
    struct kbackup_rewrite rewrite;
};

struct kbackup_draft {
    struct kbackup_state state;

    // Private.
    struct kbackup_rewrite rewrite;
    int64_t front, at, goal;    // it has the offsets from `front` to `at`, and ends at `goal`
    size_t old;                 // the next piece of the saved state
    int64_t kept_end;           // the saved pieces behind it are left out
    int64_t redo_from, redo_to; // and so are those in between
    bool has_old;               // it has a saved piece
    bool has_gaps;              // it has read compacted records since it has set `goal`
};

// The next piece begins at `start`, and has batches from offset `from` on, up to at most `to`.
struct kbackup_want {
    int64_t start, from, to;
};

void kbackup_saved_set(struct kbackup_saved *saved, struct kbackup_state *s); // takes *s
// Takes the state of a complete draft, once that is in the bucket.
void kbackup_saved_set_draft(struct kbackup_saved *saved, struct kbackup_draft *d);
bool kbackup_is_stale(const struct kbackup_saved *saved, const struct kbackup_log *log);

void kbackup_draft_begin(struct kbackup_draft *d, const struct kbackup_saved *saved,
                         const struct kbackup_log *log);
// False: d->state is complete.
bool kbackup_draft_next(struct kbackup_draft *d, const struct kbackup_saved *saved,
                        const struct kbackup_log *log, struct kbackup_want *want);
// A piece of size 0 has no object, and only says that the log has no batch up to its end.
void kbackup_draft_add(struct kbackup_draft *d, const struct kbackup_saved *saved,
                       const struct kbackup_log *log, const struct kbackup_piece *p);
