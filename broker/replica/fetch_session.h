// SPDX-License-Identifier: Apache-2.0
//
// Fetch sessions (KIP-227). A session has a slot for each partition that a client fetches, with
// what the client has asked for and what it was told. Requests and answers name only changes.
//
// A slot is attached to its partition, which marks it as dirty when it changes. A fetch looks at
// the dirty slots only, so idle partitions cost nothing.
//
// Every fetch has a session. If the client wants none, or the cache is full, the session is not
// cached and ends with the answer. A cached session belongs to one connection and ends with it. So
// no other client can use it, and it has one fetch at a time.
#pragma once

#include "broker/base/names.h"
#include "broker/partition/kpart.h"

struct kfetch;
struct kreplicas;
struct kreplica;

enum { KISOLATION_COMMITTED = 1 }; // isolation_level of a consumer

// The offsets of a partition that an answer has beside the records.
struct kfetch_offsets {
    int64_t start, stable, high_watermark;
};
#define KFETCH_NO_OFFSETS ((struct kfetch_offsets){-1, -1, -1})

// What the present fetch has found for a slot.
struct kfinding {
    bool is_valid;
    bool has_records;
    int16_t error;
    int32_t preferred;                // the replica that the client is to read from; -1: this one
    struct kpart_epoch_end diverging; // epoch -1: the follower's log is a part of ours
    struct kwork *read;               // NULL: nothing was read
};

struct kslot {
    struct kname key; // first: the index of the partition, and `topic`
    struct ksession *session;
    struct slice topic; // its name, or its id
    struct fetch_request_partition asked;
    struct kfetch_offsets told; // all -1: nothing, or an error
    struct kfinding found;
    struct kreplica *partition; // NULL: not attached
    // Of the partition, when the slot last looked at it.
    int32_t epoch;
    int64_t limit, bytes;
    bool is_dirty;
    TAILQ_ENTRY(kslot) dirty_link, partition_link;
};
TAILQ_HEAD(kslots, kslot);

struct ksession {
    struct ksession **cache; // the connection's pointer to it; NULL: it is not cached
    struct kfetch *fetch;    // NULL: none is under way
    int32_t id, epoch;       // that the next request must have
    int32_t replica;         // that fetches; negative: a consumer
    bool by_id;              // topics are named by their ids
    bool committed;          // it reads no open transactions
    struct kslots dirty, clean;
    struct knames table; // of the slots, while it is cached
    size_t bytes;        // of the slots
    struct mono used;
    TAILQ_ENTRY(ksession) link;
};

struct ksessions {
    TAILQ_HEAD(, ksession) cached; // the least recently used first
    size_t n, slots_n, bytes;
    int64_t evictions;
    int32_t last_id;
};

// The session of a Fetch request, with the changes that it names. NULL: *error is the answer.
struct ksession *ksession_begin(struct kfetch *f, int16_t *error);
// The fetch is answered. A session that is not cached is freed.
void ksession_end(struct kreplicas *rm, struct ksession *s);
// Takes the session of a connection out of the cache, if there is one.
void ksessions_drop(struct kreplicas *rm, struct ksession **cache);

// The epoch of the request that follows one with this epoch.
static inline int32_t ksession_next_epoch(int32_t epoch)
{
    return epoch == INT32_MAX ? 1 : epoch + 1;
}

void kslot_attach(struct kslot *x, struct kreplica *p); // NULL: to none
// Moves it to the end of the other list, unless it is there.
void kslot_set_dirty(struct kslot *x, bool is_dirty);
