// SPDX-License-Identifier: Apache-2.0
//
// What users of the store hold: a handle for each log, and tasks. A task is one operation on the
// logs of any number of partitions. Its owner fills it in and passes it to kstore_put().
#pragma once

#include <sys/queue.h>

#include "broker/base/timers.h"
#include "broker/log/epochs.h"
#include "broker/log/plog.h"

// The owner zeroes the handle, and keeps it until the log is closed.
struct kstore_log {
    struct plog_state state; // the owner copies it from each work that completes
    int64_t high_watermark;  // set by the owner, see kstore_on_high_watermark()
    int64_t flush_ms;        // flush.ms; set by the owner
    size_t dir;              // index in log.dirs, once the log is open

    // The store's, on the loop.
    struct kstore *store;
    bool is_advanced; // the log is in kstore.advanced
    TAILQ_ENTRY(kstore_log) advanced_link;
    int32_t slow_tasks; // in kstore.slow
    bool flushes;       // the latest settings have flush.messages
    struct {
        struct ktimer timer;
        bool due; // the log is in ksyncs.due
        TAILQ_ENTRY(kstore_log) link;
    } flush;

    // The store's, on the log lane.
    struct plog *plog;
    size_t index; // in kstore.logs
    int64_t flush_messages;
    int64_t unsynced; // records since the last sync, if flush.messages is set
};

enum ktask_op {
    KTASK_OPEN,
    KTASK_CONFIGURE,
    KTASK_CLOSE,
    KTASK_DELETE,
    KTASK_APPEND,
    KTASK_READ,
    KTASK_FIND_TIME,
    KTASK_FIND_EPOCH,
    KTASK_LIST_PRODUCERS,
    KTASK_DELETE_RECORDS,
    KTASK_END_TXN,
    KTASK_FOLLOW, // appends the batches that the leader has sent
    KTASK_TRUNCATE,
    KTASK_RUN // calls the task's own function
};

// An aborted transaction, for consumers with isolation.level=read_committed.
struct kaborted {
    int64_t producer_id, first_offset;
};

// One partition's part of a task. Results are marked "out", and the owner frees their memory.
struct kwork {
    struct kstore_log *log;
    int32_t epoch;           // of the leader: OPEN, CONFIGURE, APPEND, END_TXN
    int16_t error;           // out
    struct plog_state state; // out: the log after this work; no segments: unknown
    union {
        struct { // OPEN, CONFIGURE, DELETE
            struct plog_id id;
            struct plog_conf conf;
            int64_t flush_messages;
            bool is_new;        // so the log cannot be in a directory that has failed
            bool is_relied_on;  // the cluster counts on the records of this replica
            bool is_incomplete; // out: the log may have lost some of those records
            bool no_space;      // out: the error is a lack of disk space or of open files
        } open;
        struct {                 // APPEND, END_TXN
            struct plog_txn txn; // END_TXN
            uint8_t *batch;
            size_t n;
            bool continues; // see plog_append_later()
            struct plog_appended out;
        } append;
        struct {
            int64_t offset, limit;    // records at and above the limit are not read
            size_t max;               // bytes for this partition
            size_t at, n;             // out: n bytes, at this position in ktask.data
            struct plog_range range;  // out: or in this file; see kreads_close()
            struct kaborted *aborted; // out, with ktask.committed: those that may overlap the bytes
            size_t aborted_n, aborted_cap;
            // Only for read.c.
            struct plog_seek seek;
            int64_t next; // the offset at which the search continues
            bool found;
        } read;
        struct {
            int64_t wanted, limit; // a timestamp, and the offset below which it is searched
            struct plog_timestamp_offset out;
        } time;
        struct {
            int32_t wanted;
            struct plog_epoch_end out;
        } epoch_end;
        struct { // LIST_PRODUCERS, out
            struct plog_producer_info *v;
            size_t n;
        } producers;
        struct slice follow;   // FOLLOW: the batches
        int64_t delete_before; // DELETE_RECORDS
        int64_t truncate;      // TRUNCATE: the new end; above the present end, it empties the log
    };
};

struct ktask {
    TAILQ_ENTRY(ktask) link;
    enum ktask_op op;
    struct kwork *work; // OPEN, CONFIGURE, CLOSE and DELETE have exactly one
    int32_t work_n;
    void *owner;
    void (*done)(struct ktask *task);                  // on the loop
    void (*run)(struct kstore *s, struct ktask *task); // RUN: on the log lane

    // The rest is for READ.
    // Called if the task continues on the read lane. Only this call gets the states of the logs.
    void (*on_cold)(struct ktask *task);
    size_t room;     // bytes for all partitions; the first batch is read whole even if it is larger
    struct buf data; // out: the batches that were copied
    // Bytes copied beyond the limits: by all consumers' tasks (NULL: a follower), and by this task.
    _Atomic size_t *all_excess;
    size_t excess;
    bool from_files; // a large range may stay in its file, and be sent from there
    bool committed;  // lists the aborted transactions
    bool converts;   // the consumer knows only message formats up to `format`
    int8_t format;
    bool has_records; // so far
    bool cold;        // the task has to wait for the disk
};
TAILQ_HEAD(ktasks, ktask);
