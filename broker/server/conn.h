// SPDX-License-Identifier: Apache-2.0
//
// struct kconn: a connection of a client. Bytes become requests, and answers leave in the order of
// the requests.
//
// As in Kafka, one request of a connection is handled at a time, so pipelined requests have the
// same effect as requests that wait for each other. Produce requests are the exception: the next
// one begins as soon as the batches before it are on their way to the log, which keeps their order.
//
// A connection is not read while it has many requests in the queue, or while its client does not
// read the answers. budget.h bounds the memory of all connections together, and intake.h has the
// requests that are still coming in.
//
// A producer with acks=0 may close its connection right after its last request. Such requests
// still take effect.
//
// A turn of the broker gives a limited time to requests. A connection that has used up its share
// of that time is served after the others, until it is done within its share again.
#pragma once

#include "base/histogram.h"
#include "broker/limits.h"
#include "broker/server/admission.h"
#include "broker/server/auth.h"
#include "broker/server/budget.h"
#include "broker/server/image.h"
#include "broker/server/intake.h"
#include "broker/server/request.h"
#include "broker/server/throttle.h"
#include "env.h"

TAILQ_HEAD(kconn_list, kconn);

struct kconn {
    struct kbroker *b;
    struct ksession *session; // kept for the handler of Fetch; NULL: none
    void (*on_close)(struct kbroker *b, struct kconn *c); // set by that handler
    uint32_t id;                                          // env's
    uint32_t listener;                                    // index in the settings
    uint64_t serial;                                      // unlike `id`, it is never used again
    struct net_addr peer;
    char ip[KADDRESS_TEXT];   // the same as text
    struct kaddress *address; // NULL: it was not admitted
    struct kauth auth;
    struct kthrottled throttle;
    struct kincoming in;
    struct krequests queue; // oldest first
    struct krequest *next;  // the oldest one that is KREQUEST_QUEUED; NULL: none
    uint32_t queued, begun; // requests in the queue; those of them that a handler works on
    struct buf out;
    size_t unsent; // bytes that env has not sent yet
    struct kunsent on_budget;
    struct plog_range *files; // that are still being sent
    size_t files_n, files_cap;
    size_t held;       // bytes of the requests in the queue
    struct mono heard; // when the last bytes came
    bool paused, closing;
    bool is_gone;           // env has forgotten it, and only its Produce requests are left
    bool is_greedy;         // its last turn took longer than its share
    struct kconn_list *due; // the list in which it waits for its turn; NULL: none
    TAILQ_ENTRY(kconn) due_link;
};

enum { KMETRICS_ERRORS = 128 }; // above every error code

// Of one kind of request.
struct krequest_metrics {
    struct histogram times;          // in microseconds
    int64_t errors[KMETRICS_ERRORS]; // in responses, by code; at 0: UNKNOWN_SERVER_ERROR
};

struct kconns {
    const struct kroute *routes;
    size_t routes_n;
    // For each route, or NULL if it has had no request. NULL: nobody reads metrics.
    struct krequest_metrics **metrics;
    struct kintake intake;
    struct ktimer memory_timer; // runs while memory is short
    struct kadmission admission;
    struct kconn **at; // by env's number; NULL: free
    size_t at_cap;
    uint64_t serials;              // so far
    struct kconn_list due, greedy; // connections that kconns_run() has to look at
    struct mono turn_of, turn_end; // env's time in the present turn; when its time is up
    struct ktimer next_turn;       // set if the time was up before all were served
    struct ktimer idle_timer;
};

void kconns_init(struct kbroker *b, const struct kroute *routes, size_t routes_n);
void kconns_fini(struct kconns *cs);

struct kconn *kconn_at(struct kbroker *b, uint32_t id);
void kconn_on_accept(struct kbroker *b, const struct env_event *ev, uint32_t listener);
void kconn_on_request(struct kbroker *b, struct kconn *c, struct krequest *r); // a whole one
// Whether records go from their files to the network. With TLS they are copied into memory.
bool kconn_sends_files(const struct kbroker *b, const struct kconn *c);
void kconn_update_pause(struct kbroker *b, struct kconn *c);
// A wait has ended: for its quota, for Kerberos, or for a request that holds back the next one.
void kconn_on_waited(struct kbroker *b, struct kconn *c);
void kconn_on_drained(struct kbroker *b, uint32_t id);
void kconn_on_closed(struct kbroker *b, uint32_t id);
void kconn_on_answer(struct kbroker *b, struct kconn *c);
// A part of a split request is done, and the request waits for its next turn.
void kconn_on_part(struct kbroker *b, struct kconn *c, struct krequest *r);
void kconn_close(struct kbroker *b, struct kconn *c);
// Logs the reason, sends the responses that are complete, and closes the connection.
void kconn_refuse(struct kbroker *b, struct kconn *c, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));

// Gives queued requests to their handlers and sends answers, until no connection is due or the
// time of this turn is up.
void kconns_run(struct kbroker *b);
// The broker serves from now on.
void kconns_resume(struct kbroker *b);
void kconns_close_all(struct kbroker *b);
void kconns_on_metadata(struct kbroker *b, const struct kmetadata_delta *d);
