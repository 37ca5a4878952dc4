// SPDX-License-Identifier: Apache-2.0
//
// struct krequest: one request, from its last byte until its answer has been handed to env. Its
// memory holds the decoded message, whose strings and records point into the frame, and all that a
// handler needs until it answers. The message is decoded when the request begins, so a request in
// the queue costs no more than its frame.
#pragma once

#include <sys/queue.h>

#include "broker/base/timers.h"
#include "broker/log/plog.h"
#include "broker/wire/api.h"

struct kbroker;
struct kconn;
struct kfetch;
struct kgroup_asked;
struct kaccess_denied;
struct ksplit;

enum { KISOLATION_COMMITTED = 1 }; // isolation_level of a consumer

enum krequest_state {
    KREQUEST_QUEUED,  // waits until the requests before it are answered, or for its next part
    KREQUEST_BEGUN,   // its handler works on it
    KREQUEST_ANSWERED // the answer waits until those before it are sent
};

// Records of an answer that are sent from their file.
struct krequest_file {
    size_t at; // how many bytes of `out` come before them
    struct plog_range range;
};

struct krequest {
    TAILQ_ENTRY(krequest) link; // of the connection
    struct kbroker *b;
    struct kconn *conn; // NULL: it is closed, and the answer is dropped
    const struct kroute *route;
    const struct kapi *api;
    enum krequest_state state;
    struct kapi_header head;
    struct mono came;
    struct buf frame, out;
    size_t body_at;              // where the message begins in the frame
    size_t held;                 // bytes that are on the budget for it
    size_t response_held;        // the same for its response, until env has it
    struct ksplit *split;        // NULL: it is served in one piece
    struct krequest_file *files; // in `mem`
    int32_t files_n;
    struct arena mem;
    void *msg;                     // the request as its struct of kmsg.h; NULL while queued
    bool too_new;                  // ApiVersions in an unknown version; msg is NULL then
    bool holds_next;               // Produce: the next one of the connection must not begin yet
    struct kaccess_denied *denied; // what the client may not do, and the handler does not see
    struct ktimer timer;           // for the handler
    struct kfetch *fetch;          // Fetch: its state
    struct kgroup_asked *group;    // not NULL: the coordinator of groups will answer it
};
TAILQ_HEAD(krequests, krequest);

// A kind of request that is served, and its versions: a row of routes.def.
struct kroute {
    int16_t key, first, last;
    // The handler. It calls krequest_answer() or krequest_end_silently() exactly once, at once or
    // later.
    void (*serve)(struct kbroker *b, struct krequest *r);
};

const struct kroute *kroute_at(size_t i); // NULL: no more

// Takes a whole frame without its length, reads its header and finds its route. NULL: the
// connection must end, `why` says why.
struct krequest *krequest_new(struct buf *frame, struct buf *why);
// Decodes the message, checks the client's rights and calls the handler.
void krequest_serve(struct kbroker *b, struct krequest *r);
// Allocates n structs of a message in the memory of the request, with each field at its default.
void *krequest_make(struct krequest *r, const struct kmsg_struct *type, int32_t n);
// Encodes the answer, a response struct of kmsg.h, and ends the handler's work. The request may be
// freed by this call. If the answer has records in files, r->files has a range for each field with
// a length and no bytes, in their order. A response that exceeds a limit ends the connection.
void krequest_answer(struct kbroker *b, struct krequest *r, const void *answer);
// The same without an answer, for produce with acks=0. fail: the connection ends, which is all that
// such a producer can be told.
void krequest_end_silently(struct kbroker *b, struct krequest *r, bool fail);
void krequest_free(struct kbroker *b, struct krequest **r);

// The request that owns an operation.
static inline struct krequest *krequest_of(void *owner)
{
    return owner;
}
