// SPDX-License-Identifier: Apache-2.0
//
// struct kaudit: an operation that compares the bucket with what the cluster expects there. It
// changes nothing. It checks one partition that this broker leads, or what belongs to none.
//
// Uploads and deletions go on meanwhile. So the thread works on a copy of the list, and what it has
// found counts only if the present list confirms it.
#pragma once

#include "broker/replication/remote/remote.h"
#include "broker/replication/replica/manager.h"

struct kaudit {
    struct ktransfer transfer; // first
    // Set by the caller.
    const struct verify_tier_request *request;
    struct arena *mem; // only the operation may use it until `done`
    void (*done)(struct kaudit *op);
    void *owner;

    struct verify_tier_response response;

    // Private.
    struct kremote *remote;
    struct kreplicas *replicas;
    const char *prefix;
    void *work;
};

// False: the response is complete, and `done` is not called.
must_check bool kaudit_begin(struct kremote *r, struct kreplicas *replicas, struct kaudit *op);

// ---- for the files of this folder

void kaudit_refuse(struct kaudit *op, int16_t error, const char *why);
void kaudit_add_fault(struct kaudit *op, const char *why);
void kaudit_add_stray(struct kaudit *op, const char *name, int64_t bytes);
void kaudit_add_diverged(struct kaudit *op, const char *text);
bool kaudit_begin_partition(struct kaudit *op); // like kaudit_begin()
