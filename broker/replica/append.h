// SPDX-License-Identifier: Apache-2.0
//
// struct kappend: appends batches or transaction markers to replicas that are led here, and waits
// until the ISR has them. Producers, coordinators and markers all write through it.
//
//   kappend_init -> kappend_add_* -> kappend_begin -> log lane -> on_written
//       -> each part: the high watermark passes it, an error, or the timeout -> on_part -> done
//
// After a timeout the records stay in the log, and may still be committed.
// Kafka: ReplicaManager.appendRecords, DelayedProduce.
#pragma once
#include "broker/replica/replica.h"

// Less than a coordinator waits for the response, which has other transactions' results, too.
enum { KAPPEND_MARKERS_TIMEOUT_MS = 25000 };

struct kappend_part {
    struct kcommit_wait wait; // first
    struct kappend *of;
    struct kwork *work; // work->append.out has the offsets. NULL: it did not reach the log
    int16_t error;      // the result
};

struct kappend {
    struct ktask task;          // first
    struct kappend_part *parts; // in the order in which they were added
    int32_t parts_n;
    // Set by the caller, after kappend_init().
    bool skips_isr; // a part is done when the leader's log has it, as with acks=1
    int64_t timeout_ms;
    void (*on_written)(struct kappend *a);             // optional: the logs have had all parts
    void (*on_part)(struct kappend *a, int32_t index); // optional: a part with work has its result
    void (*done)(struct kappend *a);
    void *owner;

    struct kreplicas *rm;
    int32_t left; // parts without a result, plus one while a loop over the parts runs
    struct ktimer timer;
};

// `mem` and the batches must stay until `done`.
void kappend_init(struct kreplicas *rm, struct kappend *a, struct arena *mem, size_t parts_max);
// The log may write into the batch. continues: see plog_append_later().
void kappend_add_batch(struct kappend *a, struct kreplica *p, struct slice batch, bool continues);
// An operation has either batches or markers.
void kappend_add_marker(struct kappend *a, struct slice topic, int32_t partition,
                        const struct plog_txn *txn);
// False: no part needs a log, so all have their results and `done` is not called.
must_check bool kappend_begin(struct kappend *a);
