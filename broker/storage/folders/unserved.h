// SPDX-License-Identifier: Apache-2.0
//
// The folders of partitions whose logs are not open, with those that end in -stray. The functions
// wait for the disk, and run on the thread that opens logs.
#pragma once

#include "base/arena.h"
#include "broker/storage/log/plog.h"

struct plog_unserved {
    struct plog_unserved *next;
    size_t dir; // its index in log.dirs
    const char *name;
    struct plog_id id;
    bool is_stray;
    bool is_marked;    // as a restore leaves each folder that was in use (incomplete.h)
    bool is_compacted; // the cleaner has worked on it
    int64_t bytes;
    // Only after plog_unserved_find_end().
    int64_t end;
    int32_t last_epoch; // of its last batch; -1: none
};

// Puts those of dirs[dir] in front of *list.
must_check enum err plog_unserved_list(struct plog_dir *const *dirs, size_t dir, struct arena *mem,
                                       struct plog_unserved **list);
must_check enum err plog_unserved_find_end(const struct plog_dir *d, struct plog_unserved *f);
// Gives the folder the name under which a log of `topic` is opened. ERR_EXISTS: a directory has
// another folder of that name.
must_check enum err plog_unserved_rename(struct plog_dir *const *dirs, size_t dirs_n,
                                         const struct plog_unserved *f, struct slice topic);
must_check enum err plog_unserved_unmark(const struct plog_dir *d, const struct plog_unserved *f);
