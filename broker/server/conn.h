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
// read the answers. While all requests together hold too much memory, it may have one small
// request. intake.h has the requests that are still coming in.
#pragma once

#include "broker/server/auth.h"
#include "broker/server/intake.h"
#include "broker/server/request.h"
#include "broker/server/throttle.h"
#include "env.h"

struct kconn {
    struct ksession *session; // its cached fetch session; NULL: none
    uint32_t id;              // env's
    uint32_t listener;        // index in the settings
    struct net_addr peer;
    struct kauth auth;
    struct kthrottled throttle;
    struct kincoming in;
    struct krequests queue; // oldest first
    uint32_t queued, begun; // requests in the queue; those of them that a handler works on
    struct buf out;
    size_t unsent;            // bytes that env has not sent yet
    struct plog_range *files; // that are still being sent
    size_t files_n, files_cap;
    size_t held;       // bytes of the frames in the queue
    struct mono heard; // when the last bytes came
    bool paused, closing;
    bool due; // in kconns.due
    TAILQ_ENTRY(kconn) due_link;
};
TAILQ_HEAD(kconn_list, kconn);

enum { KCONN_PEER_TEXT = 64 };
void kconn_fmt_ip(const struct kconn *c, char text[KCONN_PEER_TEXT]);

struct kconns {
    struct kintake intake;
    struct kconn **at; // by env's number; NULL: free
    size_t at_cap, n;
    struct kconn_list due; // connections that kconns_run() has to look at
    size_t held;           // bytes of all frames that wait for an answer
    bool full;             // `held` is above its limit
};

void kconns_init(struct kconns *cs);
void kconns_fini(struct kconns *cs);

struct kconn *kconn_at(struct kbroker *b, uint32_t id);
void kconn_on_accept(struct kbroker *b, const struct env_event *ev, uint32_t listener);
void kconn_on_request(struct kbroker *b, struct kconn *c, struct krequest *r); // a whole one
void kconn_update_pause(struct kbroker *b, struct kconn *c);
// A wait has ended: for its quota, for Kerberos, or for a request that holds back the next one.
void kconn_on_waited(struct kbroker *b, struct kconn *c);
void kconn_on_drained(struct kbroker *b, uint32_t id);
void kconn_on_closed(struct kbroker *b, uint32_t id);
void kconn_on_answer(struct kbroker *b, struct kconn *c, struct krequest *r);
void kconn_close(struct kbroker *b, struct kconn *c);

// Gives queued requests to their handlers and sends answers, until no connection is due.
void kconns_run(struct kbroker *b);
// The broker serves from now on.
void kconns_resume(struct kbroker *b);
void kconns_close_idle(struct kbroker *b);
void kconns_close_all(struct kbroker *b);
