// SPDX-License-Identifier: Apache-2.0
//
// struct klisting: the headers of some consecutive batches of a log, and the place of their bytes.
// A share partition reads a listing ahead of its members. So most fetches need no job: they choose
// batches on the loop, and the connection sends those from the page cache.
//
// A listing lives for a short time only, because it keeps a file open and expects its pages to stay
// cached. Records that compaction removes in this time may still be delivered.
#pragma once

#include "broker/coordination/share_fetch/shares.h"

struct klisting {
    struct kstore_task task; // first; task.data has the bytes of a short listing
    struct kwork work;       // work.read.range has those of a long one
    struct kshares *rt;
    struct kshare_partition *partition; // NULL: it was dropped during the read
    struct mono began;
    int64_t records_max;
    int64_t from, end; // every record between these offsets is in one of the batches
    struct kshare_batch *batches;
    int32_t batches_n;
    size_t batches_cap;
    struct ktimer timer;
    TAILQ_ENTRY(klisting) link;
};

// Begins p->reading, which replaces p->listing when it is complete.
void klisting_begin(struct kshare_partition *p, int64_t offset);
void klisting_drop(struct kshare_partition *p); // both of them
void klistings_trim(struct kshares *rt);        // drops the oldest, if there are too many

// Returns the first batch that ends above the offset, or NULL if the listing does not have the
// offset. `l` may be NULL.
const struct kshare_batch *klisting_find(const struct klisting *l, int64_t offset);
// Returns the bytes from this batch to the end of the listing.
static inline size_t klisting_bytes(const struct klisting *l, const struct kshare_batch *from)
{
    return l->work.read.n - from->at;
}
// Returns some of the bytes for a response. If they have no address, *file is their range, which
// the caller frees. Otherwise they are valid until kshares_run() continues.
struct slice klisting_records(const struct klisting *l, uint32_t at, uint32_t n,
                              struct plog_range *file);
