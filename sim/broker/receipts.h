// SPDX-License-Identifier: Apache-2.0
//
// struct receipts: the clients' ledger of the steady topic, and a check that knows only this ledger
// and the bytes on the disks. It knows no leaders or ISRs, so a wrong rule of the design cannot
// excuse a loss here.
//
//   A batch that was acknowledged with acks=all is served at its offset once all nodes are back,
//   unless a fault has destroyed its last whole copy. If newer acknowledged records have taken its
//   place, or the operator has given it up, it is still on a disk, and `status` says so. If
//   it is only in the store, `tier verify` names it.
//
// The marker of a transaction is an acknowledged record once consumers can read past it.
// A copy is whole if its checksum holds and its disk has a batch for each offset before it. With
// tiered storage, the segments in the store count for a disk as far as its log says that they do.
#pragma once

#include "sim/world.h"

enum { STEADY_PARTITIONS = 3 };

// Each record of a batch begins with the batch's number, which is its index here.
struct receipt {
    int64_t acknowledged_ns; // 0: it was not
    bool is_promised;        // with acks=all
    int32_t partition;
    int64_t offset;
    int32_t epoch;              // in the header of a copy; it tells which of two batches is newer
    unsigned whole_on, kept_on; // sets of brokers, at the last look at the disks
    bool is_displaced;          // a disk has had it and another batch for its offset
    bool was_whole;             // before the present fault
    int64_t destroyed_ns;       // when a fault took its last whole copy; 0: none has
    bool is_given_up, is_served;
};

struct receipts {
    struct cluster *cluster;
    struct receipt *v;
    size_t n, cap;
    int64_t reading_ns;                 // when the last reading began
    int64_t read_to[STEADY_PARTITIONS]; // and where it ended
};

void receipts_fini(struct receipts *r);
void receipts_on_acknowledged(struct receipts *r, size_t batch, int32_t partition, int64_t offset,
                              int16_t acks);

// These two enclose each fault that takes bytes from a disk for good.
void receipts_before_fault(struct receipts *r);
void receipts_after_fault(struct receipts *r);
// All disks are lost. The store has to have what was acknowledged until then, and not set aside.
void receipts_keep_until(struct receipts *r, int64_t ns);
// The operator orders the cluster to go on without what only other brokers than these have.
void receipts_give_up(struct receipts *r, unsigned running);

// A client reads the whole topic.
void receipts_begin_reading(struct receipts *r);
void receipts_on_served(struct receipts *r, size_t batch, int32_t partition, int64_t offset);

// The batches that are rightly not served, of which the operator has to be told.
struct unserved {
    bool is_on_disk;
    unsigned only_in_store; // a set of partitions
};

// Judges that reading.
struct unserved receipts_check(struct receipts *r);
