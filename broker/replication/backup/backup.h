// SPDX-License-Identifier: Apache-2.0
//
// struct kbackup: the backup of one partition, as long as this broker leads it. It works in rounds,
// each of which writes at most one state.
#pragma once

#include "broker/replication/backup/backups.h"
#include "broker/replication/backup/draft.h"

// Pieces in no order.
struct kbackup_heap {
    struct kbackup_piece *v;
    size_t n, cap;
};

enum kbackup_activity { KBACKUP_RESTS, KBACKUP_WAITS, KBACKUP_WORKS };

struct kbackup {
    struct kbackups *all;
    struct kreplica *replica; // NULL: it is freed when its operation ends
    struct kreplica_watch watch;
    LIST_ENTRY(kbackup) link;
    TAILQ_ENTRY(kbackup) waiting_link;
    enum kbackup_activity activity;
    struct kbackup_copy *copy; // one of these is in flight while it works
    struct kbackup_call *call;
    char *folder;

    bool is_loaded; // `saved` is known
    struct kbackup_saved saved;
    enum { KBACKUP_NO_DRAFT, KBACKUP_COPIES, KBACKUP_WRITES } progress;
    struct kbackup_draft draft;
    bool may_draft;              // this round has not written or deleted anything yet
    struct kbackup_heap unused;  // pieces that the state in the bucket may not need
    size_t deletable;            // so many of them at the front are known not to be needed
    bool is_confirmed;           // this round has read the state, and has copied nothing since
    char etag[KBUCKET_ETAG_MAX]; // of that reading

    struct mono next_round, next_audit;
    struct mono drafted;      // when the draft has begun
    struct mono behind_since; // if is_behind
    bool is_behind;           // it may lack a committed record
    int failures;             // in a row
    char *trouble;            // NULL: the last round has succeeded
};

void kbackup_new(struct kbackups *all, struct kreplica *p);
struct kbackup *kbackup_of(const struct kreplica *p); // NULL: it has none
void kbackup_drop(struct kbackup *b); // it leaves the objects, and is freed now or soon
void kbackup_tick(struct kbackup *b); // lets it wait for a slot if a round is due
void kbackup_work(struct kbackup *b); // the first waiting one gets a slot
