// SPDX-License-Identifier: Apache-2.0
//
// struct kfetched: the records in one partition of a Fetch response, as an application sees them.
// It checks and decompresses batches of all formats, and leaves out control records.
//
// A response to read_committed lists the aborted transactions, and ends at the last stable offset.
// One to read_uncommitted goes further, and has no such list.
#pragma once

#include "broker/operate/manage/record_json.h"
#include "broker/wire/batch.h"
#include "broker/wire/kmsg.h"

struct kfetched {
    int64_t next;                 // the offset from which the partition has not been passed on
    struct kmanage_record record; // what kfetched_peek() has found; it has no topic
    // The batch at `next` cannot be read: ERR_CORRUPT (its checksum), ERR_MALFORMED, or ERR_LIMIT.
    enum err error;
    struct slice opened; // all encoded records of the batch if `record` is its first; else null
    // The batch at `next` must be fetched with read_committed: at once, or when it is stable.
    bool needs_aborts, is_held;

    // The caller may change these after kfetched_init().
    size_t plain_max;     // of one decompressed batch
    bool marks_outcomes;  // It marks aborted and pending records, and stops where it cannot tell.
    bool awaits_outcomes; // It also stops before a pending record.
    struct plog_unpacker *unpacker; // as for plog_unpack_within()

    // Private.
    int64_t end, stable, high_watermark;
    bool is_committed;
    struct slice batches; // those behind the present one
    struct kbatch batch;
    struct kin records;
    int32_t records_left;
    bool is_in_batch;
    struct buf upgraded, plain;
    struct kfetched_abort *aborts; // sorted by producer and offset
    size_t aborts_n;
};

// Reads the offsets from `next` to before `end`. *p must stay valid. `is_committed` is the level of
// the request. With it, aborted records are left out by default.
void kfetched_init(struct kfetched *f, const struct fetch_response_partition *p, int64_t next,
                   int64_t end, bool is_committed);
void kfetched_fini(struct kfetched *f);
// Finds the next record, which stays valid until the next call. It reduces *budget by the bytes
// that it decompresses, and begins no compressed batch at 0. False: there is no further record.
bool kfetched_peek(struct kfetched *f, size_t *budget);
// Whether an open transaction keeps the records at `next` out of a response to read_committed.
bool kfetched_is_blocked(const struct kfetched *f);
// Passes over the batch's records behind the present one. Returns the batch's last offset.
int64_t kfetched_skip_batch(struct kfetched *f);

static inline void kfetched_take(struct kfetched *f)
{
    f->next = f->record.offset + 1;
}
