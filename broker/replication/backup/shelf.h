// SPDX-License-Identifier: Apache-2.0
//
// The restore points that a broker has in memory. A point describes the whole cluster, so all
// partitions and requests that use one share it. It is dropped a few seconds after the last use.
#pragma once

#include "broker/replication/backup/backups.h"
#include "broker/replication/backup/choice.h"

// An operation that borrows a point.
struct kshelf_loan {
    // Set by the caller, who zeroes the rest.
    struct kchoice_wish wish; // without topics
    bool lists_packs;
    struct mono since; // the listing of the bucket must not be older
    void (*done)(struct kshelf_loan *l);
    void *owner;

    enum err err;
    const char *why;              // of the error; valid as long as `choice`
    const struct kchoice *choice; // any thread may read it until kshelf_return()

    // Private.
    struct kshelf_book *book;
    bool waits;
    TAILQ_ENTRY(kshelf_loan) link;
};

// False: the loan has its result at once, and `done` is not called.
must_check bool kshelf_borrow(struct kbackups *all, struct kshelf_loan *l);
// Also after an error, and instead of `done`. It does nothing for a loan that has not begun.
void kshelf_return(struct kshelf_loan *l);
void kshelf_fini(struct kbackups *all); // when the transfers are idle
