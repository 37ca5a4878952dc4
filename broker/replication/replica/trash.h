// SPDX-License-Identifier: Apache-2.0
//
// Runs the trash of deleted topics (storage/folders/trash.h) on the log lane. While it has folders,
// a sweep looks at the time and the free space every second.
#pragma once

#include "broker/storage/store/store.h"

struct kreplicas;

// An operation on the trash. No log is opened or deleted while `run` has it.
struct ktrash_task {
    struct kstore_job job;                                // first
    void (*run)(struct ktrash_task *t, struct kstore *s); // in a job
    void (*done)(struct ktrash_task *t);
    void *owner;
    struct wall now;
};

struct ktrash {
    struct ktrash_task task; // first
    struct plog_sweep sweep;
    struct plog_trash_key *wanted;
    size_t wanted_cap;
    bool sweeps, has_more;
    struct ktimer pause;
};

void ktrash_task_begin(struct kreplicas *rm, struct ktrash_task *t);
// Stores the note of a deleted topic. It takes over *mem, which has all data of the note.
void ktrash_put_note(struct kreplicas *rm, struct trash_note note, struct arena *mem,
                     int64_t period_ms);
void ktrash_run(struct kreplicas *rm); // in each round
void ktrash_fini(struct kreplicas *rm);
