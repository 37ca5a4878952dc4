// SPDX-License-Identifier: Apache-2.0
//
// struct kcache: what consumers read from the bucket, within remote.log.transfer.memory.bytes. It
// has outlines of segments, and windows, which are ranges of their bytes.
//
// A reader that lacks something demands one item that is enough to get on. Demands wait for memory
// in their order, and a loaded one is not evicted before its reader has had the time to come back.
// So any number of readers make progress. Read-ahead gets only memory that nobody waits for.
//
//   QUEUED -> LOADING -> READY, or FAILED for a moment
#pragma once

#include "broker/base/names.h"
#include "broker/base/rate.h"
#include "broker/replication/remote/transfer.h"
#include "broker/replication/remote/wait.h"
#include "broker/storage/tier/list.h"
#include "broker/storage/tier/outline.h"

struct kremote;

enum kcached_state { KCACHED_QUEUED, KCACHED_LOADING, KCACHED_READY, KCACHED_FAILED };

struct kcached {
    struct ktransfer transfer; // first
    struct kcache_pool *pool;
    struct kcached_segment *segment; // that it is, or belongs to
    enum kcached_state state;
    size_t bytes;
    int32_t users; // reads in jobs, and responses that are being sent
    bool is_demanded, is_spent;
    struct mono used, kept_until;
    struct kremote_waits waits;
    TAILQ_ENTRY(kcached) link;
};

struct kwindow {
    struct kcached item; // first
    uint64_t at, n;
    uint8_t *p;
    LIST_ENTRY(kwindow) sibling;
};

struct kcached_segment {
    struct kcached item; // first
    struct kname key;
    struct arena mem;
    const char *name;
    struct ktier_record record;
    // When it is ready.
    struct ktier_manifest manifest;
    struct ktier_outline outline;
    LIST_HEAD(, kwindow) windows;

    // The aborted transactions that begin in it and end later. The search has looked at the markers
    // below `searched`, for a log whose latest epoch is `epoch`.
    struct ktier_outline later;
    int64_t searched;
    int32_t epoch;
    bool is_settled;

    struct mono damaged_until; // reads at `damaged_at` fail without another download
    uint64_t damaged_at;
    bool is_doubted; // a window did not fit the manifest, which may have been damaged in transit
};

struct kcache_pool {
    struct kcache *cache;
    size_t bytes, loading;             // of the items that are not queued; of those that load
    TAILQ_HEAD(, kcached) queued, lru; // the latter has those that are ready or have failed
};

struct kcache {
    struct kremote *remote;
    struct knames segments;
    struct kcache_pool outlines, windows;
    struct buf spare; // of the last window that was dropped; new memory costs more than a download
    struct kaccount rate;
    struct ktimer timer;
    struct mono short_until; // a demand has had to wait for memory
};

void kcache_init(struct kcache *c, struct kremote *r);
void kcache_fini(struct kcache *c);
void kcache_run(struct kcache *c); // in each round
size_t kcache_max(const struct kcache_pool *pool);

// Returns the outline of a segment, in any state. Without a demand it is NULL if there is no room.
struct kcached_segment *kcache_segment(struct kcache *c, const struct ktier_partition *of,
                                       const struct ktier_segment *s, bool is_demand);
// Adds a window with at least these bytes of a segment that is ready. NULL as above.
struct kwindow *kcache_add_window(struct kcached_segment *g, uint64_t at, uint64_t n,
                                  bool is_demand);
// Of the windows that have this position: one that is ready if there is any, and reaches furthest.
struct kwindow *kcache_window_at(const struct kcached_segment *g, uint64_t at);

void kcache_touch(struct kcached *x);
void kcache_await(struct kcached *x, struct kremote_wait *w);
void kcache_pin(struct kwindow *w);
void kcache_unpin(struct kwindow *w);
void kcache_spend(struct kwindow *w); // its reader has passed it, so it goes first
void kcache_discard(struct kcached_segment *g,
                    uint64_t at);               // the windows there, if nobody uses them
void kcache_recount(struct kcached_segment *g); // after `later` has grown
