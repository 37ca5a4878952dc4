// SPDX-License-Identifier: Apache-2.0
//
// struct kstore: the logs of this broker's partitions. Calls of broker/log are made in a job on the
// log lane, one job at a time, except those that wait long for the disk. While it runs, new tasks
// gather for the next one; so the busier the broker is, the more requests share a job, and nothing
// waits for a full batch.
//
//   handler -> ktask: what to do with which partitions -> job -> task->done on the core thread
//
// The core never touches a log while a job may run. It knows what the last task has seen
// (kstore_log.state). The high watermark goes the other way, before the next job begins.
#pragma once

#include <sys/queue.h>

#include "base/log_rate.h"
#include "broker/base/loop.h"
#include "broker/base/timers.h"
#include "broker/config/settings.h"
#include "broker/log/epochs.h"
#include "broker/log/plog.h"

// The store's handle of one log. Its owner zeroes it, and keeps it until the log is closed.
struct kstore_log {
    struct plog_state state; // as the last task has seen it; the owner copies it from the work
    int64_t high_watermark;  // set by the owner, see kstore_on_high_watermark()
    int64_t flush_ms;        // flush.ms; set by the owner
    size_t dir;              // index in log.dirs, once the log is open
    struct kstore *store;
    bool risen; // it is in the store's list of that name
    TAILQ_ENTRY(kstore_log) risen_link;
    int32_t moves; // its tasks in the store's list of that name
    bool flushes;  // its latest settings have flush.messages
    struct {
        struct ktimer timer;
        bool due; // the timer has run out, and the log is in the list of that name
        TAILQ_ENTRY(kstore_log) link;
    } flush;
    // Only for the lane.
    struct plog *plog;
    size_t place; // in the store's `logs`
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
    KTASK_FOLLOW, // append what the leader has sent
    KTASK_TRUNCATE,
    KTASK_RUN, // the task's own function
    KTASK_RETENTION,
    KTASK_SYNC_BEGIN,
    KTASK_SYNC_END,
    KTASK_COMPACT_BEGIN,
    KTASK_COMPACT_END
};

// An aborted transaction, for consumers that read committed records only.
struct kaborted {
    int64_t producer_id, first_offset;
};

// One partition's part of a task. What comes back stands in `error` and behind "out".
struct kwork {
    struct kstore_log *log;
    int32_t epoch; // of the leader: OPEN, CONFIGURE, APPEND
    int16_t error;
    struct plog_state state; // out: after it
    union {
        struct { // OPEN, CONFIGURE
            struct plog_id id;
            struct plog_conf conf;
            int64_t flush_messages;
            bool is_new;   // it cannot be in a directory that has failed
            bool no_space; // out: why it failed
            // The cluster relies on its records; out: and it may have lost some.
            bool is_relied_on, is_incomplete;
        } open;
        struct {                 // APPEND, END_TXN
            struct plog_txn txn; // END_TXN
            uint8_t *batch;
            size_t n;
            bool continues; // see plog_append_later()
            struct plog_appended out;
        } append;
        struct {
            int64_t offset;
            int64_t limit; // nothing from there on
            size_t max;
            size_t at, n;            // out: where in task->data, if not in a file
            struct plog_range range; // out: in a file; it is the receiver's to free
            // out, if task->committed: those that may have records here. The receiver frees it.
            struct kaborted *aborted;
            size_t aborted_n, aborted_cap;
            // Only for reads.c.
            struct plog_seek seek;
            int64_t next; // where the search goes on
            bool found;
        } read;
        struct {
            int64_t wanted;
            int64_t limit; // only records below
            struct plog_timestamp_offset out;
        } time;
        struct {
            int32_t wanted;
            struct plog_epoch_end out;
        } epoch_end;
        struct {                          // LIST_SENDERS
            struct plog_producer_info *v; // out: for the receiver to free
            size_t n;
        } senders;
        struct slice follow;   // FOLLOW: the records
        int64_t delete_before; // DELETE_RECORDS
        int64_t truncate;      // TRUNCATE: to this end; above the present one: it begins anew there
    };
};

struct kstore;

struct ktask {
    TAILQ_ENTRY(ktask) link;
    enum ktask_op op;
    struct kwork *work;
    int32_t work_n;
    void *owner;
    void (*done)(struct ktask *task);                  // on the core thread
    void (*on_cold)(struct ktask *task);               // READ: it continues on the read lane
    void (*run)(struct kstore *s, struct ktask *task); // RUN: on the lane
    size_t room;                                       // READ: bytes for all partitions
    struct buf data;                                   // READ: what was read
    // READ of a consumer: the first batch is read whole, whatever room it has. These count the
    // bytes that were copied beyond the room, by all such tasks and by this one. NULL: a follower.
    _Atomic size_t *all_excess;
    size_t excess;
    bool from_files; // READ: many records may stay in their file, and be sent from there
    bool committed;  // READ: tell what was aborted
    bool converts;   // READ: the consumer knows only message formats up to `format`
    int8_t format;
    bool has_records; // READ: found so far
    bool cold;        // READ: it has to wait for the disk
};
TAILQ_HEAD(ktasks, ktask);

// Compaction of one log at a time: the log lane chooses the dirtiest one, the background lane does
// the work in parts, and the log lane puts the new files in place. Syncs run between two parts.
enum kcompact_state {
    KCOMPACT_IDLE,
    KCOMPACT_SYNCING,  // segments that have ended must be durable first
    KCOMPACT_CHOOSING, // no log is closed meanwhile
    KCOMPACT_RUNNING,  // a task that closes this log ends it early
    KCOMPACT_ENDING
};

struct kcompact {
    enum kcompact_state state;
    struct ktask task;
    struct env_job job;
    struct kstore_log *log; // that was chosen; NULL: no log is worth it
    struct plog_compaction *work;
    bool more; // work is left
    bool stop; // the partition is to be closed
};

// Reads of old records, on a lane of their own.
struct kreads {
    struct env *env;
    struct env_job job;
    struct ktasks next, running;
    bool runs;
    // Files that are closed by the next job, and by this one.
    struct plog_range *to_close, *closing;
    size_t to_close_n, to_close_cap, closing_n, closing_cap;
};

enum { KSYNCS_PART = 32 }; // logs that are synced in one job

enum ksync_part { KSYNC_NONE, KSYNC_DUE_ONLY, KSYNC_OF_ROUND };

// See syncs.c.
struct ksyncs {
    struct env_job job; // on the background lane
    struct ktask task;
    enum ksync_part part; // that is under way
    bool in_round;
    bool for_compaction;          // the round takes only logs that are to be compacted next
    bool round_due;               // a round of all logs follows this one
    size_t left;                  // the round has yet to look at so many of the store's `logs`
    TAILQ_HEAD(, kstore_log) due; // by flush.ms
    struct kstore_log *chosen[KSYNCS_PART]; // those of `due` that the part begins with
    size_t chosen_n;
    struct plog_sync *running[KSYNCS_PART];
    size_t running_n;
};

struct kspace_dir {
    uint64_t needed; // bytes that a refused write may have needed; 0: none was refused
    // Of the probe that runs.
    const char *path;
    uint64_t wanted;
    bool has_space;
};

struct kspace {
    struct ktask probe; // first
    struct kspace_dir *dirs;
    size_t full_n; // directories that are full
    bool probes, is_due;
    struct ktimer pause; // set: only a refused write begins the next probe
};

struct kstore {
    struct env *env;
    struct kloop *loop;
    const struct ksettings *set;
    struct plog_dir **dirs; // of log.dirs
    size_t dirs_n;
    // For each: a write to it has failed. It changes only between jobs, so the lane may read it.
    bool *dirs_failed;
    bool *dirs_full;   // the same for a lack of space: see space.c
    bool dirs_changed; // and the partitions have not been looked at since
    struct env_job job;
    struct ktasks next;    // gather for the next job
    struct ktasks running; // in the job
    bool runs;
    bool stops;      // no client waits, so one job closes all logs. It changes only between jobs
    struct wall now; // of the job
    // Upkeep: its tasks have no partitions and are the store's own.
    struct ktimer sync_timer, retention_timer, compact_timer;
    int64_t compact_ms; // from one round of compaction to the next
    bool may_open_more; // logs for which there was no space should be tried again
    struct ktask tend;
    bool tends;
    struct ksyncs syncs;
    struct kcompact compact;
    struct kreads reads;
    struct kspace space;
    // What opens and closes logs, oldest first. It waits for the disk, so a few go with each job,
    // and other partitions are served in between. No log is closed while some are being synced.
    struct ktasks moves;
    TAILQ_HEAD(, kstore_log) risen; // the high watermark has moved, and the log has not heard of it
    // The lane's.
    size_t *dirs_used;        // logs in each
    struct kstore_log **logs; // that are open
    size_t logs_n, logs_cap;
    struct plog_validator *validator;
};

// The directories are open and ours; they stay the caller's.
void kstore_init(struct kstore *s, struct kloop *loop, const struct ksettings *set,
                 struct plog_dir **dirs, size_t dirs_n);
void kstore_fini(struct kstore *s);      // when it is idle
void kstore_configure(struct kstore *s); // after the settings have changed

void kstore_put(struct kstore *s, struct ktask *task);
// The high watermark of a partition has moved: its log hears of it before the next job.
void kstore_on_high_watermark(struct kstore *s, struct kstore_log *l);
// Ends a round: what has gathered begins, unless a job runs.
void kstore_turn(struct kstore *s);
// False: it is no job of the store. Calls `done` of its tasks.
bool kstore_on_job(struct kstore *s, struct env_job *job);
bool kstore_is_idle(const struct kstore *s);
// Makes what was appended durable, beside everything else, so that a start after a crash has little
// to check. Now and then.
void kstore_sync(struct kstore *s);
// Compacts all logs that are worth it, one after the other. Now and then.
void kstore_compact(struct kstore *s);

// A write of at most so many bytes has got KAFKA_STORAGE_ERROR in a directory that has not failed.
void kspace_on_refused(struct kstore *store, size_t dir, int64_t bytes);
void kspace_run(struct kstore *store, bool is_in_cluster); // ends a round: begins a due probe

// Frees a range that a task has read.
void kreads_close(struct kreads *r, struct plog_range *range);

// ---- reads.c, for store.c

void kreads_init(struct kreads *r, struct env *env);
void kreads_fini(struct kreads *r);
bool kreads_is_idle(const struct kreads *r);
void kreads_begin(struct ktask *t); // on the log lane; t->cold: the rest is for kreads_put()
void kreads_put(struct kreads *r, struct ktask *t);
void kreads_turn(struct kreads *r);
// The next task of a job that has run; NULL: no more. again: it has to begin again.
struct ktask *kreads_take_done(struct kreads *r, bool *again);
// Whether a task that closes a log has to wait, because its partition is being read.
bool kreads_are_in_the_way(const struct kstore *s, const struct ktask *t);

// ---- syncs.c, for store.c

void ksyncs_init(struct ksyncs *y);
void ksyncs_turn(struct kstore *s);       // while no job of the log lane runs
void ksyncs_begin_part(struct kstore *s); // on the log lane
void ksyncs_end_part(struct kstore *s);   // the same
void ksyncs_on_job(struct kstore *s);
// Sets or clears the partition's timer for flush.ms, when the job with this work has ended.
void ksyncs_watch(struct kstore *s, const struct kwork *w);

// ---- compact.c, for store.c

void kcompact_choose(struct kcompact *c, struct kstore_log **logs, size_t n, struct wall now);
void kcompact_run(struct env_job *job);
void kcompact_on_part(struct kstore *s); // one has ended
void kcompact_on_synced(struct kstore *s);
// Whether a task that opens or closes a log has to wait. It makes the compaction end.
bool kcompact_is_in_the_way(struct kcompact *c, const struct ktask *t);
