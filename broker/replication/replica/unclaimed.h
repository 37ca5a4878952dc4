// SPDX-License-Identifier: Apache-2.0
//
// The folders on this broker's disks that the metadata give to no replica (docs/decisions/0038).
// Those with the mark of a restore may have the newest records. While there are such folders,
// `status` says so, and no topic of their name is created or extended.
#pragma once

#include "broker/base/findings.h"
#include "broker/storage/folders/unserved.h"
#include "broker/storage/store/store.h"

struct kreplicas;

// An operation that lists the folders. It runs on the log lane, so no log is opened meanwhile.
struct kfolder_search {
    struct kstore_job job; // first
    // Optional. It gets `folders` in the job, and may change them. They are then listed again.
    enum err (*change)(struct kfolder_search *s);
    bool finds_ends;
    void (*done)(struct kfolder_search *s);
    void *owner;

    // The result is valid during `done`, and has only unclaimed folders.
    struct plog_unserved *folders;
    enum err error;

    struct kreplicas *rm;
    struct arena mem;
};

struct kunclaimed {
    struct plog_unserved *folders; // of the last search
    struct arena mem;
    struct kfolder_search search;
    bool runs;
    struct ktimer timer;
};

void kunclaimed_init(struct kreplicas *rm); // waits for the disks if the metadata were restored
void kunclaimed_fini(struct kreplicas *rm);
void kfolder_search_begin(struct kreplicas *rm, struct kfolder_search *s);
void kunclaimed_find(const struct kreplicas *rm, struct kfindings *to);
void kunclaimed_find_strays(const struct kstore *s, struct kfindings *to); // waits for the disks
