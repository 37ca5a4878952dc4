// SPDX-License-Identifier: Apache-2.0
//
// What compaction leaves of a batch. A record stays if it is the last one of its key, or if the key
// was not looked at; a last one without a value (a tombstone) stays until all consumers that were
// reading had time to see it. Offsets never change: a batch keeps its first and last one, and may
// become empty.
//
// Records of aborted transactions are removed. The marker that ends a transaction stays as long as
// any of its records, and then as long as a tombstone.
//
// Of the first batch of each leader epoch at least an empty batch stays. A new replica learns from
// it where the epoch began, and needs that as a leader to find where a follower's log diverges.
//
// Messages of formats 0 and 1 stay as they are, until one has to be changed: then it becomes a
// batch of format 2. A batch whose records contradict its header stays as it is, and its records
// replace no others. The caller has compared the checksums.
//
// Kafka: Cleaner.cleanInto, MemoryRecords.filterTo.
#pragma once

#include "broker/storage/compact/keymap.h"
#include "broker/storage/log/txnindex.h"

// A producer that the log still knows.
struct plog_filter_producer {
    int64_t id;
    int64_t last_offset; // of its last batch, which shows its sequence; -1: there is none
    int16_t epoch;
};

struct plog_filter {
    struct plog_keymap keys;
    int64_t keys_end; // offsets from here on were not looked at
    int64_t now_ms;
    int64_t horizon_ms;                     // delete horizon for newly seen tombstones
    struct plog_aborted_list aborted;       // sorted by plog_filter_init()
    struct plog_filter_producer *producers; // sorted likewise
    size_t producers_n;
    bool only_aborted; // nothing changes but the batches of aborted transactions

    int32_t epoch; // the highest leader epoch so far
    int64_t *kept; // producers whose open transaction has a retained batch
    size_t kept_n, kept_cap;
    struct buf keep, upgraded, plain, records, packed; // reused scratch buffers
};

void plog_filter_init(struct plog_filter *f); // takes over the fields that the caller has set
void plog_filter_fini(struct plog_filter *f);

// Puts the keys of b, which has its records, into f->keys. `from` is the offset behind the batch
// before it, or the base of its segment.
void plog_filter_note_keys(struct plog_filter *f, const struct kbatch *b, int64_t from);
// Appends to *out what is left of b, which has its records; nothing may be left. is_last: at least
// an empty batch stays, so that the segment keeps its end offset.
void plog_filter_batch(struct plog_filter *f, const struct kbatch *b, int64_t from, bool is_last,
                       struct buf *out);
// The aborted transaction that a marker at this offset ends, or NULL.
const struct plog_aborted *plog_filter_aborted_at(const struct plog_filter *f, int64_t producer_id,
                                                  int64_t offset);
