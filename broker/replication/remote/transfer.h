// SPDX-License-Identifier: Apache-2.0
//
// struct ktransfer: an operation that calls the bucket on a thread of its own, so that a slow store
// holds up neither the loop nor a lane. Each kind has a limit of threads, and waits only for its
// own kind.
#pragma once

#include "broker/base/loop.h"
#include "broker/outbound/bucket/bucket.h"

enum ktransfer_kind {
    KTRANSFER_READ,   // a client or a follower waits for it
    KTRANSFER_COPY,   // of a segment
    KTRANSFER_DELETE, // of objects
    KTRANSFER_OTHER,  // the owner of the prefix, backups, restores and checks
    KTRANSFER_KINDS
};

struct ktransfer {
    struct env_job job; // first
    // Set by the caller.
    enum ktransfer_kind kind;
    enum err (*run)(struct ktransfer *t); // on the thread; it uses `call` and may use file calls
    void (*done)(struct ktransfer *t);    // also if it was cancelled, or the broker stops
    void *owner;

    struct kbucket_call call;
    enum err err; // of `run`; call.why explains it
    TAILQ_ENTRY(ktransfer) link;
};

struct ktransfers {
    struct kloop *loop;
    const struct ksettings *set;
    struct kbucket *bucket;
    struct ktransfer_queue {
        TAILQ_HEAD(, ktransfer) waiting, running;
        int64_t running_n;
        int64_t requests, bytes_read, bytes_written, errors; // since the start
    } kinds[KTRANSFER_KINDS];
};

void ktransfers_init(struct ktransfers *all, struct kloop *loop, const struct ksettings *set,
                     struct kbucket *bucket);
void ktransfer_begin(struct ktransfers *all, struct ktransfer *t);
void ktransfers_run(struct ktransfers *all);                                       // in each round
bool ktransfers_have_room(const struct ktransfers *all, enum ktransfer_kind kind); // for one more
int64_t ktransfers_max(const struct ktransfers *all, enum ktransfer_kind kind);
void ktransfer_cancel(struct ktransfer *t);     // `done` follows soon, perhaps with a success
void ktransfers_cancel(struct ktransfers *all); // when the broker stops; later ones fail, too
bool ktransfers_on_job(struct ktransfers *all, struct env_job *job); // false: it is another's
bool ktransfers_are_idle(const struct ktransfers *all);
