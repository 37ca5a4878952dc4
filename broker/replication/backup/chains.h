// SPDX-License-Identifier: Apache-2.0
//
// Decides what a round copies of one partition, and what the next restore point has of it. These
// functions are pure, and change the caller's copy of the partition in the last point:
//
//   observe -> want -> the partition's leader copies -> take, for each want -> finish
#pragma once

#include "broker/replication/backup/point.h"

// A leader copies its wants in this order.
enum kchains_purpose {
    KCHAINS_APPEND, // new records
    KCHAINS_REPAIR, // the next chain, because the saved one cannot go on
    // The point does not need the others, so they get only the time that is left.
    KCHAINS_MERGE, // small extents at the end, as one
    KCHAINS_RENEW, // extents in packs that should go
    KCHAINS_ANEW,  // the next chain, without the records that compaction has removed
    KCHAINS_PURPOSES
};

enum {
    KCHAINS_OLD = 1,   // the pack is older than remote.log.backup.retention.ms
    KCHAINS_DIRTY = 2, // some of its bytes are in no extent
    KCHAINS_LOST = 4   // the bucket lacks it
};

enum { KCHAINS_WANTS_MAX = 64 }; // of one partition

struct kchains {
    struct arena *mem;
    const struct backup_point *last;
    const uint8_t *pack_flags; // for each of its packs
    int64_t cut_ms;
    int64_t now_ms; // for kchains_take(): the copies have ended
};

bool kchains_is_possible(const struct backup_fact *f);
// Drops what the log does not continue. Returns the offset from which the last point has records
// that the log lacks, or -1.
int64_t kchains_observe(const struct kchains *pl, struct backup_partition *p,
                        const struct backup_fact *f);
int32_t kchains_want(const struct kchains *pl, const struct backup_partition *p,
                     const struct backup_fact *f, struct backup_want v[KCHAINS_WANTS_MAX]);
// The extents continue each other from the start of the want, and do not exceed it.
void kchains_take(const struct kchains *pl, struct backup_partition *p, const struct backup_fact *f,
                  const struct backup_want *w, const struct backup_copy *copy);
void kchains_finish(const struct kchains *pl, struct backup_partition *p,
                    const struct backup_fact *f);
// In place of all those, for a partition without a fact.
void kchains_skip(const struct kchains *pl, struct backup_partition *p, enum kpoint_gap gap);
