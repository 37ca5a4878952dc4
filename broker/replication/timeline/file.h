// SPDX-License-Identifier: Apache-2.0
//
// struct ktimeline_file: keeps the entries in the file reeve-events of a log directory.
//
// The file is a series of records: the length of an encoded event and its CRC-32C, in four bytes
// each, and the event. The checksum begins with the cluster's id, so a reader skips what is
// damaged, and what another cluster has left. New entries are appended at once, and synced within a
// second. The file is replaced at the first write of a process, after a failure, and when it has
// grown by more than it had. Nothing waits for it, so a disk that is full or hangs only leaves the
// entries in memory.
#pragma once

#include "broker/replication/timeline/entries.h"
#include "broker/storage/store/store.h"

#define KTIMELINE_FILE "reeve-events"

struct ktimeline_file {
    struct kstore_job job; // first
    struct kstore *store;
    struct kentries *entries;
    uint32_t seed; // of the checksums
    bool runs, is_loaded;
    int32_t failed_loads;
    uint64_t written;           // the last arrival that the file has
    size_t dir;                 // of the file
    size_t size, replaced_size; // 0: the next write replaces the file
    bool is_unsynced;
    struct ktimer sync_pause, retry_pause;

    // Of the running job.
    struct kentry_list loaded;
    struct buf records;
    bool syncs;
    enum err err;
};

void ktimeline_file_init(struct ktimeline_file *f, struct kstore *store, struct kentries *entries,
                         const char *cluster_id);
void ktimeline_file_fini(struct ktimeline_file *f); // when the store is idle
void ktimeline_file_run(struct ktimeline_file *f);  // at the end of a turn
