// SPDX-License-Identifier: Apache-2.0
//
// struct krecovery: an operation that carries out one step of a cluster's restore (enum
// ksaved_step). The command decides, and no step depends on what a broker remembers.
#pragma once

#include "broker/backup/contents.h"
#include "broker/replication/backup/shelf.h"

struct krecovery {
    struct ktransfer transfer; // first
    // Set by the caller.
    const struct restore_cluster_request *request;
    struct arena *mem; // only the operation may use it until `done`
    void (*done)(struct krecovery *op);
    void *owner;

    struct restore_cluster_response response;

    // Private.
    struct kremote *remote;
    struct kshelf_loan loan;
    const char *prefix;
    struct kprefix_claim own;
    enum kowner_state state; // when the step began
    bool is_lost;            // the claim
    bool has_taken;          // `own` has replaced it
    void *content;
    int64_t content_ms;
    struct kcontents_change *changes;
};

// False: the response is complete, and `done` is not called.
must_check bool krecovery_begin(struct kbackups *backups, struct krecovery *op);
