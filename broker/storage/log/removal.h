// SPDX-License-Identifier: Apache-2.0
//
// The gate that each removal of records passes (docs/decisions/0053). Whoever wants records gone
// names a reason of removal.def, and brings what it has learnt from others: a leader's start, an
// epoch, the end of a copy. The judge compares that with the facts of the log. It is pure.
// remove.h carries out its verdicts.
#pragma once

#include <stdbool.h>
#include <stdint.h>

enum kremoval_reason {
    KREMOVAL_NO_REASON, // is refused
#define REASON(id, ...) KREMOVAL_##id,
#include "broker/storage/log/removal.def"
#undef REASON
    KREMOVAL_REASONS
};

enum kremoval_verdict { KREMOVAL_REFUSE, KREMOVAL_SET_ASIDE, KREMOVAL_DELETE };

// What a reason removes, and so what kremoval.offset means.
enum kremoval_part {
    KREMOVAL_HEAD,       // all below the offset. If that is above the end, the log goes on there
    KREMOVAL_LOCAL_HEAD, // the segments below the offset, but the start stays
    KREMOVAL_TAIL,       // all from the offset on
    KREMOVAL_ALL,        // all local records, and the log goes on at the offset
    KREMOVAL_BYTES,      // the rest of one segment, after the batch that ends at the offset
    KREMOVAL_SEGMENTS,   // the segment that begins at the offset, and all later ones
    KREMOVAL_SOME,       // single records from the offset on, and below `bound`
    KREMOVAL_FILES,      // whole files or folders, which the facts describe
    KREMOVAL_OBJECTS     // the same in a bucket
};

struct kremoval {
    enum kremoval_reason reason;
    // What the caller has seen when it decided. A log's own decisions have those of the log.
    uint8_t topic_id[16]; // all zero: the topic has none
    int32_t leader_epoch;
    int64_t offset;
    int64_t now_ms;

    // The evidence. Each proof reads only what it needs.
    int64_t bound;     // another log, or the bucket, has deleted or stores all below this offset
    int32_t epoch;     // of the last record there, or of a leader that has written or agreed
    int32_t lossy;     // the latest epoch whose leader may have lacked committed records; 0: none
    int64_t read_to;   // a compaction has read the keys below this offset
    int64_t newest_ms; // the time of the newest record that goes
    bool is_full;      // the disk has no space for a copy
};

// Of a log, or of the files or objects that go.
struct kremoval_facts {
    uint8_t topic_id[16];
    int32_t led_epoch;  // the latest one in which this process has led; -1: none
    int32_t last_epoch; // of the last record; -1: not known
    int64_t start, local_start, high_watermark, end;
    int64_t synced_end;          // the recovery point
    int64_t open_txn;            // the first offset of the oldest open transaction; -1: none
    int64_t bytes, copied_bytes; // of a log that moves, and of its copy
    int64_t kept_bytes;          // of the segments from kremoval.offset on
    int64_t retention_ms, retention_bytes; // -1: cleanup.policy or the setting keeps all
    bool is_tiered, is_untiered, allows_unclean, is_compacted;
    bool is_damaged; // the log lacks records, or may do so
    bool is_open;    // its topic id was compared with the metadata when it was opened
    bool is_aside;   // it is a file that was set aside
    bool is_in_use;  // the metadata have a topic with the id of these objects, or a point has them
    // Only during recovery.
    int64_t saved_start;   // of the checkpoint
    int64_t unsynced_from; // a power cut can have taken the records from here on; -1: none
    bool is_torn;          // the bytes are zeros, or the beginning of a single batch
};

// The offsets from `from` on and below `to`.
struct kremoval_range {
    int64_t from, to;
};

enum kremoval_verdict kremoval_judge(const struct kremoval *r, const struct kremoval_facts *f);
struct kremoval_range kremoval_range_of(const struct kremoval *r, const struct kremoval_facts *f);

enum kremoval_part kremoval_part_of(enum kremoval_reason reason);
const char *kremoval_name(enum kremoval_reason reason);
const char *kremoval_why(enum kremoval_reason reason);
