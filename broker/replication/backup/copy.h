// SPDX-License-Identifier: Apache-2.0
//
// struct kbackup_copy: an operation that copies batches of an open log into one piece. It streams
// them from the files, so it needs memory for only one batch.
#pragma once

#include "broker/replication/backup/draft.h"
#include "broker/replication/remote/remote.h"
#include "broker/storage/store/store.h"

enum { KBACKUP_COPY_SEGMENTS = 16 }; // of one piece, whose files are open at the same time

struct kbackup_copy {
    struct ktransfer transfer; // first; `err` and `call.why` have the result
    // Set by the caller.
    struct kremote *remote;
    struct kstore *store;
    const char *folder;
    struct kbackup_want want;
    struct kbackup_piece piece; // with its name; the rest is the result
    void (*done)(struct kbackup_copy *c);
    void *owner;

    bool is_outrun; // with an error: the records have left the disk since the caller has looked

    // Private.
    struct kstore_task task;
    struct kwork work;
    struct plog_seek seeks[KBACKUP_COPY_SEGMENTS];
    struct plog_range ranges[KBACKUP_COPY_SEGMENTS];
    size_t seeks_n, ranges_n;
    bool ends_early; // the last range ends inside its segment, perhaps inside a batch
    bool is_cancelled;
};

void kbackup_copy_begin(struct kbackup_copy *c, struct kstore_log *log);
void kbackup_copy_cancel(struct kbackup_copy *c); // `done` follows soon
