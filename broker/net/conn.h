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

#include "broker/limits.h"
#include "broker/net/admission.h"
#include "broker/net/memory.h"
#include "broker/net/quota.h"
#include "broker/net/receive.h"
#include "broker/net/request.h"
#include "broker/net/sasl_server.h"
#include "env.h"

struct khandlers;

TAILQ_HEAD(kconn_list, kconn);

struct kconn {
    struct knet *net;
    struct ksession *session; // kept for the handler of Fetch; NULL: none
    void (*on_close)(struct khandlers *h, struct kconn *c); // set by that handler
    uint32_t id;                                            // env's
    uint32_t listener;                                      // index in the settings
    uint64_t serial;                                        // unlike `id`, it is never used again
    struct net_addr peer;
    char ip[KADDRESS_TEXT];   // the same as text
    struct kaddress *address; // NULL: it was not admitted
    struct klogin login;
    struct kquota_client throttle;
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

struct kconn *kconn_at(struct knet *net, uint32_t id);
void kconn_on_accept(struct knet *net, const struct env_event *ev, uint32_t listener);
void kconn_on_request(struct knet *net, struct kconn *c, struct krequest *r); // a whole one
// Whether records go from their files to the network. With TLS they are copied into memory.
bool kconn_sends_files(const struct knet *net, const struct kconn *c);
void kconn_update_pause(struct knet *net, struct kconn *c);
// A wait has ended: for its quota, for Kerberos, or for a request that holds back the next one.
void kconn_on_waited(struct knet *net, struct kconn *c);
void kconn_on_drained(struct knet *net, uint32_t id);
void kconn_on_closed(struct knet *net, uint32_t id);
void kconn_on_response(struct knet *net, struct kconn *c);
// A part of a split request is done, and the request waits for its next turn.
void kconn_on_part(struct knet *net, struct kconn *c, struct krequest *r);
void kconn_close(struct knet *net, struct kconn *c);
// Logs the reason, sends the responses that are complete, and closes the connection.
void kconn_refuse(struct knet *net, struct kconn *c, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
