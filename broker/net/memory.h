// SPDX-License-Identifier: Apache-2.0
//
// struct kbudget: the memory of the requests and responses of all connections.
//
// While the requests hold too much, each connection may have only one small request. While
// responses that nobody reads hold half of their limit, consumers get no large amounts of records
// that would have to be in memory. At the limit, a large response ends its connection. Small
// requests and responses always pass, and so do the responses to followers.
//
// Nobody can keep the memory short for long: the broker then closes the connections that have held
// much of it for KLIMIT_HOLD_MS.
#pragma once

#include "broker/base/timers.h"

struct kconn;
struct krequest;
struct knet;

// What one connection has on the budget of responses.
struct kunsent {
    size_t bytes;
    struct mono since; // when everything had last been sent
};

// A request in a connection's queue holds so many more bytes, until it is released.
void kmemory_hold(struct knet *net, struct krequest *r, size_t bytes);
void kmemory_release(struct knet *net, const struct krequest *r);

// Closes the connection of the request if there is no room for a response of this size.
void kmemory_admit_response(struct knet *net, const struct krequest *r, size_t bytes);
// Counts a response from its encoding on, because many can be encoded before the first one is sent.
void kmemory_hold_response(struct knet *net, struct krequest *r);
// The connection has given env so many more bytes in memory, and c->unsent is up to date.
void kmemory_on_sent(struct knet *net, struct kconn *c, size_t bytes);

void kmemory_check(struct knet *net); // at the end of each turn
