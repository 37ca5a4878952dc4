// SPDX-License-Identifier: Apache-2.0
//
// Enforces the budget (base/budget.h) for the requests and responses of all connections.
//
// While the requests hold too much, each connection may have only one small request. While unread
// responses hold half of their limit, consumers get no large amounts of records that would have to
// be in memory. At the limit, a large response closes its connection. Small requests and responses
// always pass, and so do the responses to followers.
//
// No client can keep the memory short for long: the broker then closes the connections that have
// held much of it for KLIMIT_HOLD_MS.
#pragma once

#include "broker/inbound/net/request.h"

// The bytes of one connection's responses that the budget counts.
struct kunsent {
    size_t bytes;
    struct mono since; // when the connection last had nothing to send
};

void kmemory_init(struct knet *net);

// Counts more bytes for a queued request, until kmemory_release().
void kmemory_hold(struct krequest *r, size_t bytes);
void kmemory_release(struct krequest *r);

// Closes the connection of the request if there is no room for a response of this size.
void kmemory_admit_response(const struct krequest *r, size_t bytes);
// Counts a response from its encoding on, because many can be encoded before the first one is sent.
void kmemory_hold_response(struct krequest *r);
// The connection has passed more bytes in memory to env, and c->unsent is up to date.
void kmemory_on_sent(struct kconn *c, size_t bytes);

void kmemory_check(struct knet *net); // at the end of each turn
