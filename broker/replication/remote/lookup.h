// SPDX-License-Identifier: Apache-2.0
//
// Operations that look at one segment in the bucket once, without the cache.
#pragma once

#include "broker/replication/remote/transfer.h"
#include "broker/storage/log/plog.h"
#include "broker/storage/tier/list.h"
#include "broker/storage/tier/manifest.h"

struct kremote;

struct klookup {
    struct ktransfer transfer; // first; it has the error
    struct kremote *remote;
    void (*done)(struct klookup *x); // the operation frees itself afterwards
    void *owner;
    struct arena mem;
    const char *name;
    struct ktier_record segment;
    bool is_for_follower;

    // Of klookup_time() and klookup_replay().
    int64_t ms, from, end;
    struct plog_timestamp_offset found;
    bool ends_early; // the replay's end was inside a batch, and is now at the start of that batch

    // Of klookup_state() and klookup_replay(). `done` may take them.
    struct plog_epochs epochs;
    struct buf producers;
};

// Finds the first record with an offset in [from, end) that is not older than `ms`.
struct klookup *klookup_time(struct kremote *r, const struct ktier_partition *of,
                             const struct ktier_segment *s, int64_t ms, int64_t from, int64_t end);
// Gets what a log needs to go on behind the segment: see plog_continue_at().
struct klookup *klookup_state(struct kremote *r, const struct ktier_partition *of,
                              const struct ktier_segment *s);
// Brings a snapshot of the producers from the offset `from` to `end`. An empty one has none.
struct klookup *klookup_replay(struct kremote *r, const struct ktier_partition *of,
                               const struct ktier_segment *s, struct slice producers, int64_t from,
                               int64_t end);
// The next of those two calls that brings the producers of a log with these epochs from *at towards
// `end`. It moves *at to the offset of its result. NULL: *at is `end`, or no segment has it.
struct klookup *klookup_producers(struct kremote *r, const struct ktier_partition *of,
                                  const struct ktier_list *list, const struct plog_epochs *epochs,
                                  struct slice producers, int64_t *at, int64_t end);
// The caller of each sets `done` and `owner` afterwards.
void klookup_cancel(struct klookup **x); // `done` is not called; *x may be NULL
