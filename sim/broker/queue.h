// SPDX-License-Identifier: Apache-2.0
//
// struct queue: what has happened to each record of the steady topic in the share group, and the
// checks of that.
//
// - A record is with one member at a time. The locks end with a leadership, and with a session.
// - No leader delivers a record to a fetch that was sent after its acceptance was confirmed. A
//   broker that was deposed and does not know it yet is no leader.
// - No broker is done with a record unless a member has accepted it, or it was rejected or has
//   reached the delivery limit. With dead letters, its letter must then be committed.
// - Members get only committed records, and in the end the group is done with all of them.
#pragma once

#include "sim/broker/truth.h"

#define QUEUE_GROUP   "queue"
#define QUEUE_LETTERS "dlq.queue"

enum { QUEUE_LOCK_MS = 2000, QUEUE_DELIVERIES = 4 };

struct cluster;
struct broker;
struct sharer;

struct queued {
    struct sharer *holder; // NULL: nobody counts on a lock
    int32_t broker;        // which has given the lock
    int64_t asked_ns, got_ns;
    int64_t confirmed_ns; // of its acceptance; 0: never
    bool is_accepted;     // a member has sent that
    bool is_given_up;     // a member has sent a rejection, or it has had its last delivery
    bool has_letter;
};

struct queue {
    struct queue_partition {
        struct queued *records;
        size_t records_cap;
        int64_t checked;               // all records below were rightly done
        int64_t start;                 // the highest durable start offset in this stage
        int64_t unled_ns[BROKERS_MAX]; // when the broker was last seen not to be the leader
    } partitions[PARTITIONS_MAX];
    int stage;
};

void queue_fini(struct queue *q);
bool queue_has_letters(const struct cluster *c);
struct queued *queue_record(struct cluster *c, int32_t partition, int64_t offset);
// Whether the broker has been the leader all the time since then.
bool queue_is_led_since(const struct cluster *c, int32_t partition, int32_t broker, int64_t ns);
// The group has treated an offset as a committed record, or with FATE_ABORTED as having none.
// Returns whether that is right.
bool queue_on_witness(struct cluster *c, int32_t partition, int64_t offset, enum fate fate);
void queue_on_letters(struct cluster *c, const struct kbatch *b); // the batch is committed
void queue_check_broker(struct broker *b);                        // after each of its rounds
void queue_plant(struct broker *b);
