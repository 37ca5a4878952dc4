// SPDX-License-Identifier: Apache-2.0
//
// The operation that reads batches from the replicas of this broker. Fetches, share partitions and
// coordinators all read through it, so one function decides where the bytes come from.
//
// Its struct is a task. The caller sets `done`, `room` and any options for reads (store/task.h),
// and points `work` to memory for the parts. Kafka: ReplicaManager.readFromLog.
#pragma once
#include "broker/replication/remote/read.h"
#include "broker/replication/replica/replica.h"

// Adds a part for about `max` bytes, from `offset` to below `limit`. The part gets the result.
static inline struct kwork *kreplica_read_add(struct kstore_task *t, struct kreplica *p,
                                              int64_t offset, int64_t limit, size_t max)
{
    struct kwork *w = &t->work[t->work_n++];
    *w = (struct kwork){.log = &p->log, .read = {.offset = offset, .limit = limit, .max = max}};
    return w;
}

// kremote_read_poll() for an offset below the local start. The caller sets the fields from `offset`
// to `keeps_empty`, and `local_start` to read a copy of local records.
enum kremote_poll kreplica_read_poll(struct kreplica *p, struct kremote_read *q,
                                     struct kremote_wait *wait);
// Gives a part what the poll has found. If that is nothing, the part will end with
// OFFSET_MOVED_TO_TIERED_STORAGE.
void kreplica_read_take(struct kremote_read *q, enum kremote_poll result, struct kwork *w);

// Begins a task with one part and without `in_place`. It waits for the bucket if it has to.
void kreplica_read_one(struct kstore_task *t);
// Whether the bucket has a copy of this local offset, or the list of segments is not loaded yet.
bool kreplica_may_have_copy(struct kreplica *p, int64_t offset);
// As kreplica_read_one(), but from that copy. KAFKA_STORAGE_ERROR: it cannot be reached now.
void kreplica_read_copy(struct kstore_task *t);
// False, only with `in_place`: the results are there at once, and `done` is not called.
bool kreplica_read_begin(struct kreplicas *rm, struct kstore_task *t);
