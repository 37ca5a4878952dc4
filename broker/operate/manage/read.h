// SPDX-License-Identifier: Apache-2.0
//
// struct kreader: reads the records of one topic from the leaders. With a filter it is the search
// of the shell and the console.
//
// The reader keeps a position in each partition. Its operations run in a task that the caller has
// just initialized, one at a time, and use its `owner`. Nothing of the reader lives there, so a
// caller that finishes it after each round can read for ever.
#pragma once

#include "broker/operate/manage/filter.h"
#include "broker/operate/manage/layout.h"
#include "broker/outbound/decode/datum.h"

enum { KREAD_LAST_MAX = 1000 * 1000 }; // the search keeps a timestamp and an offset for each
// Timestamps need not rise, so a reader looks so many offsets beyond the end of a range of time.
enum { KREAD_LOOKAHEAD = 10000 };

struct kread_from {
    enum {
        KREAD_OLDEST,
        KREAD_OFFSET,  // `number`, or the nearest offset that the partition has
        KREAD_TIME,    // the first record whose timestamp is at least `number`
        KREAD_LAST,    // the `number` newest records of all partitions together; 0: the end
        KREAD_POSITION // `position`; other partitions begin with their oldest record
    } kind;
    int64_t number;
    // As kreader_fmt_position() writes it. With KREAD_LAST it is optional, and replaces the end.
    struct slice position;
};

struct kread_partition {
    int32_t index;
    int64_t start;        // the oldest offset that the leader has reported
    int64_t next, end;    // the offsets that remain to be read; `end` is not among them
    int64_t latest;       // the end that the leader has reported
    int64_t end_max;      // `end` without until_ms
    bool is_held;         // `next` is in a transaction whose outcome the reader awaits
    bool is_lost;         // the leader does not have `next`
    const char *given_up; // why the partition was not read to its end, or NULL
};

struct kreader {
    // The caller zeroes the struct and sets these.
    struct arena *mem; // outlives the reader
    struct slice topic;
    const int32_t *only; // sorted partitions; none: all
    int32_t only_n;
    struct kread_from from;
    bool has_until,
        has_until_offset;         // With both, the reader looks at all records up to the offset.
    int64_t since_ms, until_ms;   // Records outside of this range are left out.
    int64_t until_offset;         // Each partition ends before it.
    const struct kfilter *filter; // NULL: all records. KREAD_LAST counts records without it.
    enum kdecode_as key_as, value_as;
    bool follows;         // It waits for new records, and new partitions are added.
    bool is_committed;    // leaves out aborted and open transactions, which are marked otherwise
    bool awaits_outcomes; // A partition waits before a pending record, or ends unless it follows.
    bool gives_up;        // A partition without a working leader ends, and the task does not fail.
    bool shares_loop;     // It runs in a broker, so it computes in jobs and uses less memory.
    bool yields;     // The task also ends within a round, so that a slow caller buffers little.
    size_t work_max; // If `work` exceeds it, KREAD_LAST settles for fewer records. 0: no limit.
    // The record is valid during the call. False: it is the last one of this round.
    bool (*on_record)(void *owner, const struct kmanage_record *r);
    // Optional. The offset `from` does not exist, and the reader goes on at `to`.
    void (*on_jump)(void *owner, int32_t partition, int64_t from, int64_t to);
    void *owner;
    bool
        is_paused; // The caller may set it at any time. The round then passes on no further record.

    struct kread_partition *v; // sorted by index
    int32_t n;
    bool has_yielded;           // kreader_resume() continues the round
    size_t work;                // bytes that were fetched or decompressed
    struct kdecoded key, value; // of the record, during on_record()
    int64_t undecoded; // records that could not be decoded, so that only their bytes were searched
    const char *decode_error; // of the first one; untrusted

    // Private.
    struct klayout layout;
    struct kcall *calls[2];
    int32_t wait_ms;     // of the present round
    int64_t stalled_ms;  // how long rounds have waited in vain for records before the end
    bool asks_committed; // the isolation level of the next Fetch, unless is_committed decides it
    bool was_idle;       // the last round has read nothing
    bool is_failing;     // a leader has not answered in the last round
    struct mono failed;  // when that began
    uint32_t turn;       // which partition comes first in a request
};

void kreader_open(struct kreader *r, struct ktask *t); // finds the partitions and the positions
// Fetches once, and passes the records to on_record(), merged by time. If there are none, it waits
// for a fraction of a second. The positions stay right if the task is cancelled.
void kreader_poll(struct kreader *r, struct ktask *t);
void kreader_resume(struct kreader *r, struct ktask *t); // with the task that has yielded
bool kreader_is_at_end(const struct kreader *r);
bool kreader_is_idle(const struct kreader *r); // The leaders had no records in the last two rounds.
struct kread_partition *kreader_find(const struct kreader *r, int32_t index); // or NULL
int64_t kreader_left(const struct kreader *r); // offsets, up to the ends that are known
// For on_record(): kmanage_record_json() with what was decoded, as by kdecoded_json().
void kreader_record_json(struct json *j, const struct kreader *r,
                         const struct kmanage_record *record, size_t cut, size_t text_max);
void kreader_fmt_position(struct buf *b, const struct kreader *r);
