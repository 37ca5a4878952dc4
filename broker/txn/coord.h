// SPDX-License-Identifier: Apache-2.0
//
// struct ktxn_coord from the inside, for the files of this folder. An event goes this way:
//
//   coord.c    event -> request, timer, result of a write; what waits for writes
//   serve.c    InitProducerId, AddPartitionsToTxn, AddOffsetsToTxn, EndTxn
//   life.c     what a transaction does by itself: markers, timeout, expiry; its records
//   tell.c     DescribeTransactions, ListTransactions
//   places.c   sets of partitions
//   load.c     records of a partition -> transactions
//   check.c    invariants
//
// The states, named as DescribeTransactions names them:
//
//   Empty --> Ongoing --> PrepareCommit --> CompleteCommit
//     ^          ^ |                          |
//     |          | '----> PrepareAbort ---> CompleteAbort
//     |          '-----------------------------+
//     '----------------------------------------' InitProducerId
//
// A state counts when its record is durable. One write of an id is under way at a time, and whoever
// wants another meanwhile is told to ask again.
#pragma once

#include <sys/queue.h>

#include "broker/coord/frame.h"
#include "broker/txn/ktxn.h"

enum ktxn_state { // as the records have it
    KTXN_EMPTY,
    KTXN_ONGOING,
    KTXN_PREPARE_COMMIT,
    KTXN_PREPARE_ABORT,
    KTXN_COMPLETE_COMMIT,
    KTXN_COMPLETE_ABORT,
    KTXN_DEAD // expired: its record is a tombstone
};

struct ktxn_is {
    enum ktxn_state state;
    int64_t producer, last_producer; // last: before this one; -1: none
    int16_t epoch, last_epoch;       // epoch -1: no record of it is durable yet
    int32_t timeout_ms;
    int64_t started_ms; // the transaction; -1: none since the producer came
    int64_t updated_ms;
    struct slice record; // the value of its record, which has the partitions; it owns the bytes
};

struct ktxn_place {
    struct slice topic;
    int32_t partition;
};

// Partitions, sorted, each once.
struct ktxn_places {
    struct ktxn_place *at;
    int32_t n;
};

struct ktxn {
    struct kname id;        // first
    TAILQ_ENTRY(ktxn) link; // of its partition
    struct ktxn_part *part;
    struct ktxn_is is;
    struct ktxn_places places; // of is.record, into which their names point
    size_t bytes;              // its share of ktxn_coord.bytes
    bool began_here;           // its transaction did, so this broker has known all its partitions
    struct ktxn_write *write;  // under way; NULL: none
    struct kname mark;         // in ktxn_coord.marks, while markers are being written
    uint64_t mark_id;          // 0: none are
    struct ktimer timer;
};

struct ktxn_part {
    int32_t index, epoch;
    int16_t write_error; // of its last write
    TAILQ_HEAD(, ktxn) txns;
};

struct ktxn_write {
    struct kframe_write base; // first
    struct ktxn *txn;         // NULL if the id was unloaded
    struct ktxn_is next;
    int16_t error; // for the waiter if the write succeeds
};

struct ktxn_coord {
    struct kframe frame; // first
    struct ktxn_settings set;
    struct knames txns, marks;
    struct ktxn_part *parts; // of __transaction_state
    size_t bytes;            // of memory, for all ids
    // Of this step.
    int64_t fresh_id;
    bool took_id;
};

// ---- transaction.c

// Returns the error that keeps this broker from serving an id, or 0.
int16_t ktxn_status(const struct ktxn_coord *c, struct slice id);
struct ktxn *ktxn_find(const struct ktxn_coord *c, struct slice id); // NULL: none
struct ktxn *ktxn_add(struct ktxn_coord *c, struct slice id);
void ktxn_drop(struct ktxn_coord *c, struct ktxn *x);
bool ktxn_is_ending(const struct ktxn *x); // its end is decided, and its markers may be missing
const char *ktxn_state_name(enum ktxn_state s);
// Begins to write what it is to be. next->record is made here.
struct ktxn_write *ktxn_store(struct ktxn_coord *c, struct ktxn *x, const struct ktxn_is *next,
                              struct ktxn_places places);
// The write has ended, and x->is says what holds now. The next step of its life.
void ktxn_go_on(struct ktxn_coord *c, struct ktxn *x, bool failed);
void ktxn_on_timer(struct ktxn_coord *c, struct ktxn *x);
void ktxn_on_marked(struct ktxn_coord *c, uint64_t mark);
// Ends a transaction in the name of the coordinator. The producer gets a higher epoch, which it
// does not know, so that it changes nothing any more.
struct ktxn_write *ktxn_abort(struct ktxn_coord *c, struct ktxn *x);

// ---- serve.c, tell.c

void ktxn_on_init(struct ktxn_coord *c, const struct kcoord_request *r);
void ktxn_on_add_partitions(struct ktxn_coord *c, const struct kcoord_request *r);
void ktxn_on_add_offsets(struct ktxn_coord *c, const struct kcoord_request *r);
void ktxn_on_end(struct ktxn_coord *c, const struct kcoord_request *r);
void ktxn_on_describe(struct ktxn_coord *c, const struct kcoord_request *r);
void ktxn_on_list(struct ktxn_coord *c, const struct kcoord_request *r);

// ---- places.c

// Sets x->places from its record.
void ktxn_places_read(struct ktxn_coord *c, struct ktxn *x);
// A copy for this step, with room for `more`, which the caller adds before ktxn_places_sort().
struct ktxn_places ktxn_places_copy(struct ktxn_coord *c, const struct ktxn_places *s,
                                    int32_t more);
void ktxn_places_sort(struct ktxn_places *s);
bool ktxn_places_have(const struct ktxn_places *s, struct slice topic, int32_t partition);
// By topic, as the records have them.
struct transaction_log_value_topic *ktxn_places_topics(struct ktxn_coord *c,
                                                       const struct ktxn_places *s, int32_t *n);

// ---- load.c

// The value of a record. False: it cannot be read.
bool ktxn_decode(struct ktxn_coord *c, struct slice record, struct transaction_log_value *v);
void ktxn_load_begin(struct ktxn_coord *c, const struct kcoord_event *ev);
bool ktxn_load_take(void *coord, int32_t partition, const struct kbatch *b,
                    const struct krecord *r);
void ktxn_load_end(struct ktxn_coord *c, int32_t partition, int16_t error);
void ktxn_load_undo(struct ktxn_coord *c, int32_t partition);
