// SPDX-License-Identifier: Apache-2.0
//
// The latest failed read from the bucket of each kind, for `reeve kafka status`. A trouble names a
// record, and lasts while its replica needs that record and cannot read it. The consumer may have
// given up, so the broker repeats the read by itself.
#pragma once

#include "broker/base/findings.h"
#include "broker/replication/remote/feed.h"

enum ktrouble_kind {
    KTROUBLE_OUTAGE, // the store does not answer, or refuses
    KTROUBLE_LOSS,   // an object is missing or damaged
    KTROUBLE_STALL,  // the same for one that a follower needs, which tries again anyway
    KTROUBLE_KINDS
};

struct ktrouble {
    struct kremote_wait wait; // first
    struct kremote *remote;
    struct kfeed_log *log; // NULL: there is no trouble
    int64_t offset;
    char why[KFINDING_TEXT_MAX];
    struct ktimer timer;
};

void ktroubles_init(struct kremote *r);
void ktroubles_fini(struct kremote *r);
// `log` may be NULL, if the replica has left.
void ktrouble_note(struct kremote *r, enum ktrouble_kind kind, struct kfeed_log *log,
                   int64_t offset, const char *why);
void ktrouble_end(struct kremote *r, enum ktrouble_kind kind);
// A download does not know which record it is for, but its reader does.
void ktroubles_on_failure(struct kremote *r, const struct kfeed_log *log, int64_t offset);
// A reader has got the records from `from` on and below `to`.
void ktroubles_on_progress(struct kremote *r, const uint8_t partition[KFEED_KEY], int64_t from,
                           int64_t to);
void ktroubles_on_removed(struct kremote *r, const struct kfeed_log *log);
void ktroubles_find(const struct kremote *r, struct kfindings *to);
