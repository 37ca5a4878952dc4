// SPDX-License-Identifier: Apache-2.0
//
// struct kreader: reads the records of one topic from the leaders, outside of any group.
//
// The reader keeps a position in each partition. Its operations run in a task that the caller has
// just initialized, one at a time, and use its `owner`. Nothing of the reader lives there, so a
// caller that finishes it after each round can read for ever.
#pragma once

#include "broker/manage/layout.h"
#include "broker/manage/record_json.h"

enum { KREAD_LAST_MAX = 1000 * 1000 }; // the search keeps a timestamp and an offset for each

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
    int64_t start;     // the oldest offset that the leader has reported
    int64_t next, end; // the offsets that remain to be read; `end` is not among them
    int64_t latest;    // the end that the leader has reported
    bool is_lost;      // the leader does not have `next`
};

struct kreader {
    // The caller zeroes the struct and sets these.
    struct arena *mem; // outlives the reader
    struct slice topic;
    const int32_t *only; // sorted partitions; none: all
    int32_t only_n;
    struct kread_from from;
    bool has_until; // Each partition ends before its first record from until_ms on.
    int64_t until_ms;
    bool follows;      // There is no end, and new partitions are added.
    bool is_committed; // leaves out aborted and open transactions
    bool shares_loop;  // It runs in a broker, so it decompresses less at a time.
    size_t work_max;   // If `work` exceeds it, KREAD_LAST settles for fewer records. 0: no limit.
    // The record is valid during the call. False: it is the last one of this round.
    bool (*on_record)(void *owner, const struct kmanage_record *r);
    // Optional. The offset `from` does not exist, and the reader goes on at `to`.
    void (*on_jump)(void *owner, int32_t partition, int64_t from, int64_t to);
    void *owner;

    struct kread_partition *v; // sorted by index
    int32_t n;
    size_t work; // bytes that were fetched or decompressed

    // Private.
    struct klayout layout;
    struct kcall *calls[2];
    int32_t wait_ms;    // of the present round
    int64_t stalled_ms; // how long rounds have waited in vain for records before the end
    bool was_idle;      // the last round has read nothing
    bool is_failing;    // a leader has not answered in the last round
    struct mono failed; // when that began
    uint32_t turn;      // which partition comes first in a request
};

void kreader_open(struct kreader *r, struct ktask *t); // finds the partitions and the positions
// Fetches once, and passes the records to on_record(), merged by time. If there are none, it waits
// for a fraction of a second.
void kreader_poll(struct kreader *r, struct ktask *t);
bool kreader_is_at_end(const struct kreader *r);
void kreader_fmt_position(struct buf *b, const struct kreader *r);
