// SPDX-License-Identifier: Apache-2.0
//
// struct kexpiry: an operation that lists the backup, and deletes the restore points whose time is
// over, and then the packs that no kept point needs.
#pragma once

#include "broker/backup/draft.h"

struct kexpiry {
    struct ktransfer transfer; // first
    // Set by the caller, who zeroes the rest.
    struct kremote *remote;
    struct slice newest; // the encoded point that the caller has; empty: the backup is off
    int64_t now_ms;
    int64_t steady_ms; // for so long that clock has run without a jump
    bool seeks_old_format;
    struct arena mem; // has `newest` and the results; the caller frees it
    void (*done)(struct kexpiry *x);
    void *owner;

    // After an error, transfer.call.why explains it.
    bool has_failed;
    struct kdraft_survey survey;
    int64_t missing_round; // that of `newest` if its object is missing or damaged, otherwise -1
    bool has_old_format;   // the bucket has objects of release 95b22068
    size_t objects_n;

    // Private.
    const char *prefix;
    int64_t retention_ms;
    const char **names; // to be deleted, in this order
    size_t names_n, names_cap, deleted_n, points_n;
    struct mono waits_since;
    struct ktimer pause;
};

void kexpiry_begin(struct kexpiry *x);
void kexpiry_fini(struct kexpiry *x); // when its transfer has ended; it leaves the arena
