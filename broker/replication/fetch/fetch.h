// SPDX-License-Identifier: Apache-2.0
//
// struct kfetch: an operation that serves one Fetch request of a consumer or a follower. A fetch
// holds no records while it waits. Kafka: ReplicaManager.fetchMessages, DelayedFetch.
//
//   DUE -> READING -> the response
//    ^        '-> WAITING, if there are too few records
//    '---------------' once, and whenever the bucket has delivered something
#pragma once
#include "broker/replication/fetch/fetch_session.h"
#include "broker/storage/store/store.h"

// From these versions on clients expect records in format 1, and in format 2.
enum { KFETCH_VERSION_FORMAT_1 = 2, KFETCH_VERSION_FORMAT_2 = 4 };

enum kfetch_state { KFETCH_DUE, KFETCH_READING, KFETCH_WAITING };

// An operation that serves one Fetch request.
struct kfetch {
    // Set by the caller, who zeroes the rest.
    const struct fetch_request *request;
    int16_t version;
    struct arena *mem;       // it must last until `done` returns
    struct ksession **cache; // where the connection keeps its session; see ksessions_release()
    const char *user;        // only kfetch_begin() reads it
    int64_t quota_bytes;     // the most bytes that the client's quota allows
    bool is_partial;         // authorization has removed topics from the request
    bool copies_files;       // the connection cannot send from files, because of TLS
    bool (*may_read)(void *owner, struct slice topic);
    // The response is valid during the call. It has gaps for `records`, which `done` takes.
    void (*done)(struct kfetch *f, const struct fetch_response *response);
    void *owner;

    struct krecords records;
    struct kreplicas *rm;
    struct ktimer timer;
    bool is_cancelled;
    struct ksession *session;
    enum kfetch_state state;
    struct kstore_task task;
    struct mono deadline;
    int64_t min_bytes,
        available;   // available: the bytes of the last read, plus those appended since
    size_t room;     // the most bytes of records in the response
    size_t reserved; // bytes of the budget, for the read in flight
    bool has_waited;
    bool is_woken; // by the bucket, during a read
    struct mono wait_began;
    int64_t waited_ns; // in the state WAITING
    bool must_respond; // the next read is the last one, however little it finds
    TAILQ_ENTRY(kfetch) link;
};

struct kfetches {
    struct ksessions sessions;
    TAILQ_HEAD(, kfetch) due, followers; // `followers` has the WAITING fetches of followers
    struct mono led_since;               // when the latest epoch with followers began here
};

void kfetches_init(struct kfetches *all, struct kreplicas *rm); // `all` is zeroed
// Returns the error of the whole request, or NONE if the operation has begun.
int16_t kfetch_begin(struct kreplicas *rm, struct kfetch *f);
void kfetch_cancel(struct kfetch *f); // nothing more is read, and `done` follows soon

// Continues the fetches that are due.
void kfetches_run(struct kreplicas *rm);
bool kfetches_are_due(const struct kreplicas *rm);

// ---- fetch_slot.c. All functions but the first need a slot that is attached.

// Attaches the slot if its partition is open, and sets x->found.
void kslot_examine(struct kreplicas *rm, struct kslot *x);
struct kfetch_offsets kslot_offsets(const struct kslot *x);
// Returns how many bytes have become readable since the last call or examination.
int64_t kslot_take_new_bytes(struct kslot *x);
// Whether the client must get a response at once, even without records.
bool kslot_is_urgent(const struct kreplicas *rm, const struct kslot *x);
// Whether the next fetch would find nothing, unless the partition changes.
bool kslot_is_settled(const struct kslot *x);
// Whether leader.replication.throttled.rate applies to the slot.
bool kslot_is_throttled(const struct kslot *x);

// ---- fetch_response.c

// Calls `done` with what was found and read. The fetch must not be used afterwards.
void kfetch_respond(struct kfetch *f);
// Frees what was read.
void kfetch_forget_records(struct kfetch *f);
