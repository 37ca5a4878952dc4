// SPDX-License-Identifier: Apache-2.0
//
// struct kshare: a share partition (KIP-932), which decides who gets which records of one partition
// for one share group. All records below its start offset are done. Kafka: SharePartition.
//
//   AVAILABLE -> ACQUIRED -> ACKNOWLEDGED                 accepted
//       ^---------'   |----> ARCHIVED                     rejected, or delivered too often
//   released, or      '----> ARCHIVING -> ARCHIVED        the same, with a dead letter in between
//   the lock has ended
//
// The offsets from the start on are a list of runs, and the records of a run are alike. So the work
// depends on the number of ranges that members name, and not on the number of records.
//
// A change takes effect at once, and is never rolled back. The next write carries all changes since
// the last one. Acquiring is not written. Three things wait until a change is durable: the response
// to an acknowledgement, a dead letter, and the next delivery of a released record. The last rule
// keeps the stored delivery count at most one behind. So no late write of a release can outrank an
// acceptance at the coordinator, where the higher count wins.
#pragma once

#include <sys/queue.h>

#include "base/mtime.h"
#include "broker/coordination/share_state/request.h"

// The numbers are Kafka's.
enum kshare_ack_type { KSHARE_GAP, KSHARE_ACCEPT, KSHARE_RELEASE, KSHARE_REJECT, KSHARE_RENEW };

enum kshare_sync { KSHARE_CLEAN, KSHARE_DIRTY, KSHARE_WRITING };

struct kshare_run {
    TAILQ_ENTRY(kshare_run) link;
    int64_t first, end;
    uint64_t member;      // ACQUIRED: who holds the lock
    struct mono deadline; // ACQUIRED: when the lock ends
    uint64_t acker;       // whose acknowledgement of them is not confirmed; 0: nobody's
    int32_t span;         // how many records were first delivered together with these
    int16_t count;        // of deliveries
    uint8_t state;        // enum kshare_record_state
    uint8_t sync;         // enum kshare_sync
    bool is_rejected;     // ARCHIVING: otherwise it has reached the delivery limit
    int8_t ack_type;      // of `acker`
    bool may_retry;       // `acker` has got an error, although its acknowledgement is in effect
};
TAILQ_HEAD(kshare_runs, kshare_run);

// The settings of the group. They may change between any two calls.
struct kshare_conf {
    int32_t lock_ms;
    int32_t locks_max; // new records are delivered only so far above the start offset
    int32_t deliveries_max;
    bool may_renew;
    bool has_dead_letters;
};

// Counts of records, which many share partitions add to.
struct kshare_tally {
    int64_t delivered, accepted, released, rejected, expired, exhausted, dead_letters;
    int64_t skipped; // offsets without a record for consumers
    size_t runs;     // that exist
};

struct kshare {
    struct kshare_conf conf;
    struct kshare_tally *tally;
    // Without holes from the start offset on. The last run has all offsets that were never touched.
    struct kshare_runs runs;
    int64_t start;
    int64_t log_start;
    bool is_new;        // no start offset is stored yet
    struct mono expiry; // the earliest end of a lock; INT64_MAX: there is none
    // `changes` grows with each change that has to be written. The others are earlier values of it:
    // when the write in flight began, and when the last successful write began.
    uint64_t changes, writing, durable;
};

// `stored` has a start offset. If `is_new`, the caller has chosen it, and it has to be written
// before anything is delivered.
void kshare_init(struct kshare *s, struct kshare_conf conf, struct kshare_tally *tally,
                 const struct kshare_state *stored, bool is_new);
void kshare_fini(struct kshare *s);
void kshare_check(const struct kshare *s); // its invariants

// Archives the records that the log no longer has, except those that wait for a dead letter.
void kshare_on_log_start(struct kshare *s, int64_t offset);

// ---- writes, one at a time

static inline bool kshare_is_durable(const struct kshare *s)
{
    return s->durable == s->changes;
}

// Returns the start offset, the count of complete records, and the changed ranges.
struct kshare_state kshare_begin_write(struct kshare *s, struct arena *mem);
// After a failure the next write repeats the changes. All acknowledgements that wait then count as
// failed, and their members may retry them.
void kshare_end_write(struct kshare *s, bool is_written);

// ---- acquire.c

// A batch of the log.
struct kshare_batch {
    int64_t first, end;
    uint32_t at, n; // its bytes, which follow those of the batch before it
    bool is_void;   // no record is for consumers: it is a marker, aborted, or emptied by compaction
};

struct kshare_supply {
    int64_t first; // the lowest offset that can be acquired
    int64_t n;     // offsets that can be acquired; 0: `first` has no meaning
};

// Returns what can be acquired below `limit`. Some of these offsets may turn out to have no record.
struct kshare_supply kshare_supply(const struct kshare *s, int64_t limit);

struct kshare_acquisition {
    uint64_t member; // not 0
    struct mono now;
    // A read at or below the first offset of the supply has found these. So offsets between them
    // have no records.
    const struct kshare_batch *batches;
    int32_t batches_n;
    int32_t max_records;
    int32_t range_records; // a range of the result ends with the batch that gives it so many
    bool is_exact;         // otherwise the limits of records are rounded up to the end of a batch
    size_t room;           // bytes
    bool may_exceed;       // the first batch may be larger than `room`
};

struct kshare_acquired {
    struct share_fetch_response_acquired_record *ranges;
    int32_t ranges_n;
    int32_t records;
    uint32_t at, n; // the bytes from the first batch with such records to the last one
};

// Locks the lowest available records for a member, and archives the offsets without a record that
// it passes. Kafka: SharePartition.acquire
struct kshare_acquired kshare_acquire(struct kshare *s, const struct kshare_acquisition *q,
                                      struct arena *mem);

// ---- acknowledge.c

struct kshare_acks {
    uint64_t member;
    struct mono now;
    const struct share_acknowledgement *batches;
    int32_t batches_n;
};

struct kshare_verdict {
    int16_t error;
    const char *why; // a static text, or NULL
    uint64_t change; // the member is told of success when `durable` has reached this value
};

// Whether the ranges ascend, and have one known type, or one for each offset.
bool kshare_acks_are_valid(const struct kshare_acks *q, bool may_renew);
// Applies all of these valid acknowledgements, or none. Those for records that are below the start
// offset or the start of the log succeed without an effect, and so do retries.
// Kafka: SharePartition.acknowledge
struct kshare_verdict kshare_acknowledge(struct kshare *s, const struct kshare_acks *q);
bool kshare_has_locks(const struct kshare *s, uint64_t member);
void kshare_release(struct kshare *s, uint64_t member); // all its records
void kshare_expire(struct kshare *s, struct mono now);  // releases the locks that have ended

struct kshare_letters {
    int64_t first, end;
    int16_t count;
    bool is_rejected;
};

// Lists the lowest ranges that need dead letters, and returns their number.
int32_t kshare_list_letters(const struct kshare *s, struct kshare_letters *to, int32_t max);
// Archives listed ranges, or the first parts of them, whose dead letters are committed.
void kshare_on_letters(struct kshare *s, const struct kshare_letters *sent, int32_t n);
