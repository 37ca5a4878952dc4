// SPDX-License-Identifier: Apache-2.0
//
// struct kinspection: an operation that compares the bucket with what the cluster expects there. It
// changes nothing. It checks one partition that this broker leads, or what belongs to none.
//
// Uploads and deletions go on meanwhile. So the thread works on a copy of the list, and what it has
// found counts only if the present list confirms it.
#pragma once

#include "broker/replication/backup/shelf.h"

struct kinspection {
    struct ktransfer transfer; // first
    // Set by the caller.
    const struct verify_tier_request *request;
    struct arena *mem; // only the operation may use it until `done`
    void (*done)(struct kinspection *op);
    void *owner;

    struct verify_tier_response response;

    // Private.
    struct kbackups *backups;
    struct kremote *remote;
    struct kreplicas *replicas;
    const char *prefix;
    struct kprefix_claim own;
    bool has_claim;
    struct kshelf_loan loan; // of the newest point
    void *work;
};

// False: the response is complete, and `done` is not called.
must_check bool kinspection_begin(struct kbackups *backups, struct kinspection *op);

// ---- for the files of this folder

void kinspection_refuse(struct kinspection *op, int16_t error, const char *why);
void kinspection_add_fault(struct kinspection *op, const char *why);
void kinspection_add_stray(struct kinspection *op, const char *name, int64_t bytes);
void kinspection_add_diverged(struct kinspection *op, const char *text);
// Borrows the newest point, and then begins the transfer. `done` has to return the loan.
void kinspection_run(struct kinspection *op, enum err (*run)(struct ktransfer *t),
                     void (*done)(struct ktransfer *t));
// In that transfer: the point, if it is this cluster's. Otherwise NULL.
const struct backup_point *kinspection_point(const struct kinspection *op);
bool kinspection_begin_partition(struct kinspection *op); // like kinspection_begin()
