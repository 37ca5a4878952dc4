// SPDX-License-Identifier: Apache-2.0
//
// struct kstore: the logs of this broker's partitions. Its users pass it tasks: read task.h first.
//
//   kstore_put() -> kstore_turn() -> a job on the log lane (lane.c) -> task->done on the loop
//
// One job runs at a time, and meanwhile new tasks gather for the next job. So the busier the broker
// is, the more requests share a job, and no request waits for a full batch. Work that waits long
// for the disk runs on other lanes (read.c, sync.c, cleaner.c).
//
// The loop never touches a log while a job may run. It knows the state that the last task has
// reported. The high watermark travels the other way, before the next job begins.
#pragma once

#include "base/log_rate.h"
#include "broker/base/loop.h"
#include "broker/config/settings.h"
#include "broker/store/internal.h"

struct kstore {
    struct env *env;
    struct kloop *loop;
    const struct ksettings *set;
    struct plog_dir **dirs; // of log.dirs
    size_t dirs_n;
    // For each directory. They change only between jobs, so the lane may read them.
    bool *dirs_failed, *dirs_full;
    // For broker/replica, which clears them.
    bool dirs_changed;  // a directory has failed, is full, or has space again
    bool may_open_more; // logs for which there was no space should be retried

    struct env_job job;
    struct ktasks next, running; // the tasks of the next job, and of the running job
    // Tasks that open or close a log, oldest first. They wait for the disk, so each job takes only
    // a few, and other partitions are served in between.
    struct ktasks slow;
    TAILQ_HEAD(, kstore_log) advanced; // logs whose high watermark is to be passed on
    bool runs;
    bool stops;      // no client waits, so one job closes all logs; changes only between jobs
    struct wall now; // of the job
    struct {
        struct ktimer timer;
        struct ktask task;
        bool runs;
    } retention;
    struct kreads reads;
    struct ksyncs syncs;
    struct kcleaner cleaner;
    struct kspace space;

    // Only for the log lane.
    size_t *dirs_used;        // the number of logs in each directory
    struct kstore_log **logs; // that are open
    size_t logs_n, logs_cap;
    struct plog_validator *validator;
};

// The directories are open and locked, and the caller keeps them.
void kstore_init(struct kstore *s, struct kloop *loop, const struct ksettings *set,
                 struct plog_dir **dirs, size_t dirs_n);
void kstore_fini(struct kstore *s);      // when the store is idle
void kstore_configure(struct kstore *s); // after log.cleaner.backoff.ms may have changed
bool kstore_is_idle(const struct kstore *s);

void kstore_put(struct kstore *s, struct ktask *task);
void kstore_on_high_watermark(struct kstore *s, struct kstore_log *l);
// Ends a round of the loop: starts a job with the gathered tasks, unless a job is running.
void kstore_turn(struct kstore *s);
// Calls `done` of the job's tasks. Returns false if the job is not the store's.
bool kstore_on_job(struct kstore *s, struct env_job *job);
void kstore_sync(struct kstore *s); // begins to sync all logs in the background

// Frees a range that a task has read. Closing a deleted file is slow, so the read lane does that.
void kreads_close(struct kreads *r, struct plog_range *range);

// A write of at most `bytes` has got KAFKA_STORAGE_ERROR in a directory that has not failed.
void kspace_on_refused(struct kstore *store, size_t dir, int64_t bytes);
void kspace_run(struct kstore *store, bool is_in_cluster); // in each round: begins a due probe
