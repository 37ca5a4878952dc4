// SPDX-License-Identifier: Apache-2.0
//
// Requests to any other broker, over one connection to each, which is made when it is first needed.
// They wait for each other. Followers fetch over connections of their own: replicas.h.
#pragma once

#include <sys/queue.h>

#include "base/buf.h"
#include "broker/base/timers.h"

struct env_event;
struct kbroker;
struct kline; // to one broker

// Requests from and to the controller have connections of their own. A marker of a transaction can
// wait for a replica that only such a request brings back.
enum kpeers_use { KPEERS_DATA, KPEERS_ORDERS, KPEERS_CALLS };

struct kpeers_call {
    TAILQ_ENTRY(kpeers_call) link;
    struct buf frame;
    enum kpeers_use use;
    // Called once, never from inside kpeers_ask(). answer: the response's struct, valid during the
    // call. NULL: there is none, and it is not known whether the other one has got the request.
    void (*done)(struct kbroker *b, struct kpeers_call *c, const void *answer);
};
TAILQ_HEAD(kpeers_calls, kpeers_call);

struct kpeers {
    LIST_HEAD(, kline) lines;
    bool closing;
};

void kpeers_fini(struct kbroker *b); // all connections are closed
// c->done is set, and *c stays where it is until the call of it.
void kpeers_ask(struct kbroker *b, int32_t broker, int16_t key, int16_t version, const void *msg,
                struct kpeers_call *c);
// Ends a connection. Its calls end without an answer, at once or soon.
void kpeers_hang_up(struct kbroker *b, int32_t broker, enum kpeers_use use);
// The same for each broker whose registration has ended: its machine may be gone without a trace.
void kpeers_on_brokers(struct kbroker *b);
void kpeers_run(struct kbroker *b); // ends a round
void kpeers_on_timer(struct kbroker *b, struct kline *l);
bool kpeers_on_event(struct kbroker *b, const struct env_event *ev); // false: somebody else's
void kpeers_close(struct kbroker *b);
bool kpeers_are_closed(const struct kbroker *b);
