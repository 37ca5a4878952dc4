// SPDX-License-Identifier: Apache-2.0
//
// Which directories of log.dirs are full. A probe decides: it asks the file system for its free
// space and writes a file, so that quotas and a lack of inodes count, too. It runs after a write
// has failed, and twice a second in a cluster or while a directory is full.
#pragma once

#include "broker/base/timers.h"
#include "broker/server/store.h"

struct kspace_dir {
    uint64_t needed; // bytes that a refused write may have needed; 0: none was refused
    // Of the probe that runs.
    const char *path;
    uint64_t wanted;
    bool has_space;
};

struct kspace {
    struct ktask probe; // first
    struct kspace_dir *dirs;
    size_t full_n; // directories that are full
    bool probes, is_due;
    struct ktimer pause; // set: only a refused write begins the next probe
};

void kspace_init(struct kbroker *b);
void kspace_fini(struct kbroker *b);
// A task for this replica has got KAFKA_STORAGE_ERROR from a directory that has not failed.
void kspace_on_refused(struct kbroker *b, const struct kpartition *p);
void kspace_run(struct kbroker *b); // ends a round: begins a probe if one is due
