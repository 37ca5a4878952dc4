// SPDX-License-Identifier: Apache-2.0
//
// struct kdownloads: lets the many partitions of restores take turns at a few lanes, each of which
// is a thread and a buffer. A pack has the small extents of adjacent partitions side by side, so
// one request reads all of those that are waiting.
#pragma once

#include "broker/replication/backup/backups.h"
#include "broker/replication/backup/state.h"

enum { KDOWNLOADS_LANES_MAX = 4 };

// An operation that waits for a lane, and has it until kdownloads_leave().
struct kdownload {
    // Set by the caller, who zeroes the rest. With a piece, which must be one that
    // kdownloads_share() accepts, the lane reads it. Otherwise the caller may run one transfer at a
    // time, and with `needs_memory` have a buffer of kdownloads_lane_bytes().
    const struct kbackup_piece *piece;
    bool needs_memory;
    void (*done)(struct kdownload *d);
    void *owner;

    struct slice bytes; // of the piece; null: the request has failed

    // Private.
    struct kdownloads *all;
    struct kdownloads_lane *lane;
    TAILQ_ENTRY(kdownload) link;
    bool is_queued; // in the list of its lane, or else in `waiting`
};

struct kdownloads_lane {
    struct ktransfer transfer; // first
    struct kdownloads *all;
    TAILQ_HEAD(, kdownload) readers;
    int users; // the transfer is one
    int64_t round;
    uint64_t nonce, at, end;
    struct buf bytes;
};

struct kdownloads {
    struct kbackups *backups;
    TAILQ_HEAD(, kdownload) waiting;
    struct kdownloads_lane lanes[KDOWNLOADS_LANES_MAX];
    struct ktimer timer;
};

void kdownloads_init(struct kdownloads *all, struct kbackups *backups);
void kdownloads_fini(struct kdownloads *all); // when the transfers are idle
void kdownloads_trim(struct kdownloads *all); // frees the buffers that nobody uses
size_t kdownloads_lane_bytes(const struct kdownloads *all);
bool kdownloads_share(const struct kdownloads *all, const struct kbackup_piece *p);

void kdownloads_enter(struct kdownloads *all, struct kdownload *d);
// Also instead of `done`. It does nothing if the operation has not begun.
void kdownloads_leave(struct kdownload *d);
