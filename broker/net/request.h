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

struct kconn;
struct kdenied;
struct ksplit;
struct khandlers;
struct knet;

enum krequest_state {
    KREQUEST_QUEUED, // waits until the requests before it are answered, or for its next part
    KREQUEST_BEGUN,  // its handler works on it
    KREQUEST_DONE    // the answer waits until those before it are sent
};

struct krequest {
    TAILQ_ENTRY(krequest) link; // of the connection
    struct knet *net;
    struct khandlers *handlers; // for the handler, when an operation is done
    struct kconn *conn;         // NULL: it is closed, and the answer is dropped
    const struct kroute *route;
    const struct kapi *api;
    enum krequest_state state;
    struct kapi_header head;
    struct mono came;
    struct buf frame, out;
    size_t body_at;           // where the message begins in the frame
    size_t held;              // bytes that are on the budget for it
    size_t response_held;     // the same for its response, until env has it
    struct ksplit *split;     // NULL: it is served in one piece
    struct plog_range *files; // records of the response that are sent from their files
    size_t *gaps;             // for each of them, how many bytes of `out` come before it
    int32_t files_n;
    struct arena mem;
    void *msg;              // the request as its struct of kmsg.h; NULL while queued
    bool too_new;           // ApiVersions in an unknown version; msg is NULL then
    bool holds_next;        // Produce: the next one of the connection must not begin yet
    struct kdenied *denied; // what the client may not do, and the handler does not see
    // Set by a handler that waits. `cancel` is called if the connection closes first.
    void (*cancel)(struct krequest *r);
    void *operation;
};
TAILQ_HEAD(krequests, krequest);

enum krule_kind {
    KRULE_END,
    KRULE_OPEN,
    KRULE_CLUSTER,
    KRULE_GROUP,
    KRULE_TXN,
    KRULE_EACH,
    KRULE_ALL,
    KRULE_CONFIGS
};

// What a client needs for a request: see routes.def.
struct kaccess_rule {
    enum krule_kind kind;
    int8_t resource, operation;
    const char *request_list, *response_list;
};

enum kaccess { KACCESS_BY_RULES, KACCESS_GRANTED, KACCESS_DENIED };

// A kind of request that is served, and its versions: a row of routes.def.
struct kroute {
    int16_t key, first, last;
    // The handler. It calls krequest_respond() or krequest_end_silently() exactly once, at once or
    // later.
    void (*serve)(struct khandlers *h, struct krequest *r);
    const struct kaccess_rule *rules; // up to KRULE_END
    // Optional. The lists in the two messages, if the request is served in parts (split.h).
    const char *split_request_list, *split_response_list;
    // Optional. Runs before the rules, and may decide in their place (authorize.h).
    enum kaccess (*precheck)(struct krequest *r);
    // Optional. Removes from a response what the client is not authorized to see.
    void (*filter)(struct krequest *r, void *response);
};

// Takes a whole frame without its length, reads its header and finds its route. NULL: the
// connection must end, `why` says why.
struct krequest *krequest_new(struct knet *net, struct buf *frame, struct buf *why);
// Decodes the message, checks the client's rights and calls the handler.
void krequest_serve(struct knet *net, struct krequest *r);
// Allocates n structs of a message in the memory of the request, with each field at its default.
void *krequest_make(struct krequest *r, const struct kmsg_struct *type, int32_t n);
// Encodes the answer, a response struct of kmsg.h, and ends the handler's work. The request may be
// freed by this call. If the answer has records in files, r->files has a range for each field with
// a length and no bytes, in their order. A response that exceeds a limit ends the connection.
void krequest_respond(struct krequest *r, const void *answer);
// The same without an answer, for produce with acks=0. fail: the connection ends, which is all that
// such a producer can be told.
void krequest_end_silently(struct krequest *r, bool fail);
void krequest_free(struct knet *net, struct krequest **r);

// Whether a request, which may be of any kind, is a Fetch that names a replica.
bool krequest_is_follower_fetch(const struct krequest *r);
void krequest_count_time(struct knet *net, const struct krequest *r);
// Counts the error codes in a response, or in a part of one.
void krequest_count_errors(struct knet *net, const struct krequest *r, const void *response);
