// SPDX-License-Identifier: Apache-2.0
//
// How the files of this folder change the list of runs. An operation cuts runs at the offsets that
// it concerns, moves them to their new states, and ends with kshare_settle().
#pragma once

#include "base/must.h"
#include "broker/coordination/share_partition/kshare.h"

static inline int64_t kshare_min(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

static inline bool kshare_run_is_done(const struct kshare_run *r)
{
    return r->state == KSHARE_ACKNOWLEDGED || r->state == KSHARE_ARCHIVED;
}

// Returns the run that has the offset. The search begins at `r`.
static inline struct kshare_run *kshare_seek(struct kshare_run *r, int64_t offset)
{
    while (r->end <= offset) {
        r = TAILQ_NEXT(r, link);
    }
    return r;
}

// Ends the run at `end` if it is longer. The rest becomes the next run.
void kshare_cut(struct kshare *s, struct kshare_run *r, int64_t end);
// The same for both ends. `first` is in the run. Returns the run that begins there.
struct kshare_run *kshare_carve(struct kshare *s, struct kshare_run *r, int64_t first, int64_t end);
void kshare_move(struct kshare *s, struct kshare_run *r, enum kshare_record_state to);
// Advances the start offset, joins runs that are alike, and finds the next end of a lock.
void kshare_settle(struct kshare *s);
