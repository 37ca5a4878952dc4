// SPDX-License-Identifier: Apache-2.0
//
// struct ktask: an operation that consists of stages. A stage sends requests or starts other tasks,
// and names the next stage, which runs when all of them have ended.
//
//   struct count { struct ktask task; struct kcall *call; int32_t topics; };
//
//   static void on_metadata(struct ktask *t) {
//       struct count *op = (struct count *)t;
//       const struct metadata_response *r = ktask_response(t, op->call);
//       op->topics = r ? r->topics_n : 0;
//   }
//   void count_begin(struct count *op) {
//       struct metadata_request *q = KTASK_NEW(&op->task, metadata_request);
//       op->call = ktask_send(&op->task, kto_any(), KAPI_metadata, q);
//       ktask_then(&op->task, on_metadata);
//   }
//
// The caller of an operation runs ktask_init() or ktask_init_child(), then the operation's own
// function, and ktask_fini() when it has used the result. A task ends when a stage names no next
// one or has called ktask_fail(). Stages and `done` run from the loop, never inside a call of this
// header, so an operation may also fail or end in its first function. A task that has ended without
// a failure goes on when it is given another call, child or stage.
#pragma once

#include <sys/queue.h>

#include "base/buf.h"
#include "broker/base/loop.h"
#include "broker/wire/api.h"

struct kclient;

struct kfailure {
    // 0: there is none. The client's own codes are NETWORK_EXCEPTION, REQUEST_TIMED_OUT,
    // UNSUPPORTED_VERSION, SASL_AUTHENTICATION_FAILED and BROKER_NOT_AVAILABLE (an unknown node).
    int16_t code;
    const char *text; // a sentence without a full stop; it may quote a node, so it is untrusted
};

// The user for whom a broker sends requests, each in an Envelope.
struct kcaller {
    struct slice type, name; // of the principal: "User", "alice"
    struct net_addr address;
    struct slice groups; // as in struct kacl_case
};

// ---- calls

enum kto_kind { KTO_ANY, KTO_NODE, KTO_CONTROLLER, KTO_COORDINATOR, KTO_LEADER, KTO_ADDRESS };
enum kto_key_type { KTO_GROUP, KTO_TRANSACTION, KTO_SHARE }; // as in FindCoordinator

// Where a request goes. ktask_send() copies the name.
struct kto {
    enum kto_kind kind;
    int32_t number;    // the node, the type of the key, the partition or the port
    struct slice name; // the key, the topic or the host
};

static inline struct kto kto_any(void)
{
    return (struct kto){.kind = KTO_ANY};
}

static inline struct kto kto_node(int32_t id)
{
    return (struct kto){.kind = KTO_NODE, .number = id};
}

static inline struct kto kto_controller(void)
{
    return (struct kto){.kind = KTO_CONTROLLER};
}

static inline struct kto kto_coordinator(enum kto_key_type type, struct slice key)
{
    return (struct kto){KTO_COORDINATOR, (int32_t)type, key};
}

static inline struct kto kto_leader(struct slice topic, int32_t partition)
{
    return (struct kto){KTO_LEADER, partition, topic};
}

// Needs no Metadata, so it also reaches a controller listener.
static inline struct kto kto_address(struct slice host, uint16_t port)
{
    return (struct kto){KTO_ADDRESS, port, host};
}

// One request and its response, in the arena of a task. The client retries it when a connection
// fails, and when an error code anywhere in the response says that the controller, coordinator or
// leader has moved or is not ready. All other error codes are the caller's to read.
struct kcall {
    // The sender may change these until its stage returns.
    //
    // The highest version in this range that the node has is used. Raise version_min if an older
    // version would drop a field that matters. By default the range ends before the versions that
    // name topics only by id (Produce, Fetch, OffsetCommit, OffsetFetch).
    int16_t version_min, version_max;
    int32_t timeout_ms; // for all attempts together; the default is the task's
    int32_t retry_ms;   // no retry begins later; the default is timeout_ms, but 1 s for KTO_NODE
    // Whether it is sent again if its response was lost. The default is false for requests whose
    // repetition does harm or misleads: Produce, CreateTopics, DeleteTopics and the like.
    bool is_repeatable;
    // Optional. Runs before each attempt, and returns the request for c->version, which is encoded
    // at once. Not for ktask_send_to_leaders().
    const void *(*adapt)(struct kcall *c);
    void *owner;
    // Optional, for large responses. The connection borrows its memory and returns it with the
    // response, which points into it. `timeout_ms` then begins again whenever bytes arrive.
    struct buf *keeps;
    // Optional, for a distant node, and without a caller or the two options above. `request` is an
    // array of this many, which are pipelined on one connection. `response` is an array, too. Only
    // the error codes of its first element cause a retry.
    int32_t series_n;

    // The result.
    const void *response; // a struct of kmsg.h; NULL: see `failure`
    struct kfailure failure;
    int16_t version; // of the last attempt
    int32_t node;    // of the last attempt; -1: unknown

    struct ktask *task;
    int16_t key;
    const void *request;
    struct kto to;

    // Private.
    struct arena *mem; // for the result
    bool may_retry;    // after its failure
};

// The calls of ktask_send_to_all(), in the order of the nodes' ids.
struct kcalls {
    struct kcall like; // Its options count for each call. Its failure: the nodes are unknown.
    struct kcall **v;
    int32_t n;
};

// ---- tasks

struct ktask {
    struct kclient *client;
    const struct kcaller *caller; // NULL: the client's own login counts
    int32_t timeout_ms;           // of each call, so a task may run for ever
    struct arena mem;             // requests, responses and results; freed by ktask_fini()
    struct kfailure failure;
    bool is_done;
    void (*done)(struct ktask *t); // may be NULL, and may call ktask_fini()
    void *owner;

    // Private.
    struct ktask *parent;
    LIST_HEAD(, ktask) children;
    LIST_ENTRY(ktask) sibling;
    size_t running;                   // children that have not ended, and holds
    void (*discard)(struct ktask *t); // frees a task that has no owner
    void (*next)(struct ktask *t);
    struct mono not_before;
    struct ktimer timer;
    struct kjob *job; // or NULL
};

// *t must stay in place, and *caller valid, until ktask_fini(). The timeout is the client's. The
// task begins to run: if nothing is sent and no stage is named, it ends in the next turn.
void ktask_init(struct ktask *t, struct kclient *client, const struct kcaller *caller);
// The same for a part of `parent`, whose next stage waits for it. Its failure is not passed on.
// ktask_fini() of the parent includes the child, so the child may lie in the parent's arena. A task
// that runs for long does each round in a child and finishes that, so that its memory stays
// bounded.
void ktask_init_child(struct ktask *t, struct ktask *parent);
// Cancels what still runs, without a call of `done`, and frees the arena. It is allowed at any time
// outside the task's own stages, also twice or for a zeroed struct.
void ktask_fini(struct ktask *t);

void ktask_then(struct ktask *t, void (*next)(struct ktask *t));
void ktask_after(struct ktask *t, int64_t ms, void (*next)(struct ktask *t)); // not before `ms`
// The next stage waits until each hold is released, so a task can wait for any other operation.
void ktask_hold(struct ktask *t);
void ktask_release(struct ktask *t);
// Ends the task, and cancels its calls and children. The first failure counts.
void ktask_fail(struct ktask *t, int16_t code, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
// Returns the response. If there is none, it fails the task with the call's failure.
const void *ktask_response(struct ktask *t, const struct kcall *c);

// Structs of kmsg.h with their defaults, in the task's arena.
#define KTASK_NEW(t, type)      KTASK_ARRAY(t, type, 1)
#define KTASK_ARRAY(t, type, n) ((struct type *)kmsg_make(&(t)->mem, &kmsg_##type, n))

// The request is encoded for each attempt, so it must stay valid until the call has ended. Calls
// run side by side and in no order. Produce needs acks other than 0.
struct kcall *ktask_send(struct ktask *t, struct kto to, int16_t key, const void *request);
// Sends the request to each broker that a fresh Metadata response lists.
struct kcalls *ktask_send_to_all(struct ktask *t, int16_t key, const void *request);
// For ListOffsets, DeleteRecords, DescribeProducers, OffsetForLeaderEpoch, Produce and Fetch: sends
// each leader its partitions of the request, retries those that have moved, and joins the
// responses. There is always a response, with the topics and partitions of the request in the same
// order. A partition that could not be served has an error code, and `failure` explains the first
// such partition. Set retry_ms low if partitions without a leader must not hold up the others.
struct kcall *ktask_send_to_leaders(struct ktask *t, int16_t key, const void *request);
