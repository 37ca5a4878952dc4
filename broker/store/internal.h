// SPDX-License-Identifier: Apache-2.0
//
// The parts of struct kstore, and the calls between the files of this folder.
#pragma once

#include "broker/store/task.h"

// ---- lane.c

void klane_run(struct env_job *job); // runs the tasks in kstore.running

// ---- read.c

struct kreads {
    struct env_job job; // on the read lane
    struct ktasks next, running;
    bool runs;
    struct kranges {
        struct plog_range *v;
        size_t n, cap;
    } to_close, closing; // by the next job, and by the running job
};

void kreads_init(struct kreads *r);
void kreads_fini(struct kreads *r);
bool kreads_is_idle(const struct kreads *r);
void kreads_begin(struct ktask *t); // on the log lane; if it sets t->cold, kreads_put() follows
void kreads_put(struct kreads *r, struct ktask *t);
void kreads_turn(struct kstore *s);
void kreads_on_job(struct kstore *s);
bool kreads_use(const struct kstore *s, const struct kstore_log *l); // so it must stay open

// ---- sync.c

enum { KSYNCS_PART = 32 }; // logs that are synced in one job

struct ksyncs {
    struct ktimer timer;
    struct env_job job; // on the background lane
    struct ktask task;
    enum { KSYNC_NONE, KSYNC_DUE_ONLY, KSYNC_OF_ROUND } part; // that is in progress
    bool in_round;
    bool for_compaction;          // the round takes only the logs that are to be compacted next
    bool round_due;               // a round of all logs follows this round
    size_t left;                  // the round has yet to visit so many of kstore.logs
    TAILQ_HEAD(, kstore_log) due; // their flush.ms has passed
    struct kstore_log *chosen[KSYNCS_PART]; // taken from `due` for this part
    struct plog_sync *running[KSYNCS_PART];
    size_t chosen_n, running_n;
};

void ksyncs_init(struct kstore *s);
void ksyncs_begin_round(struct ksyncs *y, bool for_compaction); // unless a round is in progress
void ksyncs_turn(struct kstore *s);                             // while no job of the log lane runs
void ksyncs_on_job(struct kstore *s);
// Sets or clears the log's timer for flush.ms, after the job with this work.
void ksyncs_watch(struct kstore *s, const struct kwork *w);

// ---- cleaner.c

struct kcleaner {
    enum kcleaner_state {
        KCLEANER_IDLE,
        KCLEANER_SYNCING,  // closed segments must be durable first
        KCLEANER_CHOOSING, // no log is closed meanwhile
        KCLEANER_RUNNING,
        KCLEANER_ENDING
    } state;
    struct ktimer timer;
    int64_t backoff_ms; // of the timer; -1: it is not set
    struct ktask task;
    struct env_job job;     // on the background lane
    struct kstore_log *log; // NULL: no log is dirty enough
    struct plog_compaction *work;
    bool more; // work is left
    bool stop; // the log is to be closed
};

void kcleaner_init(struct kstore *s);
void kcleaner_on_synced(struct kstore *s);
void kcleaner_on_job(struct kstore *s);
// Whether the log may be closed now. If it is being compacted, the compaction ends early.
bool kcleaner_release(struct kcleaner *c, const struct kstore_log *l);

// ---- space.c

struct kspace {
    struct ktask probe;
    struct kspace_dir {
        uint64_t needed; // bytes that a refused write may have needed; 0: none was refused
        // Of the running probe.
        const char *path;
        uint64_t wanted;
        bool has_space;
    } * dirs;
    size_t full_n; // directories that are full
    bool probes, is_due;
    struct ktimer pause; // while it is set, only a refused write begins a probe
};
