// SPDX-License-Identifier: Apache-2.0
//
// struct klog_task: runs one operation on the logs of the partitions that a request names, and puts
// each result into the response.
#pragma once
#include "broker/inbound/api/handlers.h"
#include "broker/replication/replica/manager.h"
#include "broker/replication/replica/replica.h"

// Puts the result for one partition into `item`, its element of the response.
typedef void klog_task_put(struct krequest *r, struct kwork *w, void *item);

struct klog_task {
    struct kstore_task task; // first; its owner is the request
    const void *response;
    klog_task_put *put;
    void (*done)(struct klog_task *t); // optional; runs after `put`, and must send the response
    void *owner;                       // for `done`
    const struct kreplica **seen;      // the hash table of klog_task_repeats()
    size_t seen_n;
};

// The task is in the request's memory, and has room for so many partitions.
struct klog_task *klog_task_new(struct krequest *r, enum kstore_task_op op, int32_t partitions,
                                const void *response, klog_task_put *put);
// Returns true if it was called for this replica before. Handlers refuse such a partition, so that
// a small request cannot cause the same expensive search many times.
bool klog_task_repeats(struct klog_task *t, const struct kreplica *p);
void klog_task_add(struct klog_task *t, struct kwork work, void *item);
// Responds at once if no work was added.
void klog_task_serve(struct klog_task *t);
