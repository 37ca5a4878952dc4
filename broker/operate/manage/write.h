// SPDX-License-Identifier: Apache-2.0
//
// struct kwriter: an idempotent producer for one topic, with acks=all.
//
// Each partition has a queue of records, and at most one batch of it is in flight. A batch is
// repeated with the same sequence until it is acknowledged, so it is stored once and in order. If
// the writer gives a batch up, it sends nothing more to that partition. So what a partition has
// stored is always the beginning of what it was given.
//
// The operations run in a task that the caller has just initialized, one at a time, and use its
// `owner`. Records may be put while one runs.
#pragma once

#include "base/rng.h"
#include "broker/operate/manage/layout.h"
#include "broker/operate/manage/partitioner.h"
#include "broker/operate/manage/record_json.h"
#include "broker/wire/batch.h"

struct kwrite_partition;

struct kwriter {
    // The caller zeroes the struct and sets these.
    struct slice topic;
    enum kbatch_codec codec;
    enum kpartitioner partitioner;
    int64_t patience_ms; // how long a batch is retried after its first failure

    struct klayout layout;
    int64_t written;         // records that were acknowledged
    size_t queued;           // bytes that wait for that, in partitions that were not given up
    struct kfailure failure; // why the first partition was given up
    struct kfailure delay;   // why a batch of the last round has to be retried
    int32_t last_partition;  // of the last acknowledged batch
    int64_t last_offset;     // of its first record; -1: unknown

    // Private.
    struct env *env;
    struct arena mem;
    struct buf plain, packed;
    struct kwrite_partition *v;
    int32_t n;
    int64_t producer_id;
    int16_t producer_epoch;
    int32_t sticky; // the partition for records without a key
    size_t sticky_bytes;
    struct rng rng;
    bool is_stuck; // no batch of the last round was stored
    struct kcall *call;
    char delay_text[512];
};

// A record that was not acknowledged.
struct kwrite_left {
    int64_t tag;
    bool is_in_doubt; // It was sent, and may have been stored.
};

void kwriter_open(struct kwriter *w, struct ktask *t);
void kwriter_fini(struct kwriter *w); // after ktask_fini() of its operation
// Copies a record into its queue. r->partition is -1 or below w->layout.partitions. `tag` is the
// caller's name for the record. The caller bounds w->queued.
void kwriter_put(struct kwriter *w, const struct kmanage_record *r, int64_t tag);
// Sends a batch of each partition. The task does not fail: see `failure` and `delay`.
void kwriter_send(struct kwriter *w, struct ktask *t);
// Returns the records that are left, sorted by their tags. Free the array.
struct kwrite_left *kwriter_left(const struct kwriter *w, size_t *n);
