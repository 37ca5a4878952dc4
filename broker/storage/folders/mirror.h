// SPDX-License-Identifier: Apache-2.0
//
// struct plog_mirror: makes a folder equal to that of a log which is in use, in passes. A pass
// compares the names and sizes in both folders, removes what is stale, and copies what is missing.
//
// Sizes suffice because a log only appends to the files that a pass takes, except in a truncation
// or a compaction, of which the next pass is told. The other files are left to a last pass, during
// which the log stands still.
#pragma once

#include "broker/storage/files/names.h"

// The log at the beginning of a pass.
struct plog_outline {
    int64_t active_base, end;
    uint64_t active_size;
    int64_t rewritten; // files from this offset on have changed since the last pass; see log.h
    bool is_last;
};

struct plog_mirror {
    struct env *env;
    const char *from, *to; // the caller's; without `from`, a pass empties `to`
    const char *own;       // the name of a file in `to` that stays; NULL: none
    struct plog_outline outline;
    struct plog_mirror_step *steps;
    size_t steps_n, steps_cap, next;
    uint64_t left;         // bytes that this pass has yet to copy
    uint64_t left_to_last; // at its beginning, those of them that only a last pass takes
    uint64_t bytes;        // of the segments in `to`
    int64_t end;           // an estimate of the offset behind their last record; -1: there is none
    bool is_unreadable;    // an error of this pass has come from the disk of `from`
};

void plog_mirror_fini(struct plog_mirror *m);
must_check enum err plog_mirror_begin(struct plog_mirror *m, struct plog_outline outline); // [disk]
// Copies up to `bytes`, durably. ERR_NOSPACE: the rest of the pass would fill the disk. [disk]
must_check enum err plog_mirror_run(struct plog_mirror *m, uint64_t bytes);

static inline bool plog_mirror_is_done(const struct plog_mirror *m)
{
    return m->next == m->steps_n;
}
