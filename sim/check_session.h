// SPDX-License-Identifier: Apache-2.0
//
// check_session: when a session may end, in the time of the world.
//
// A client has a deadline: the timeout after it sent the last request that was answered. Only a
// response that arrives before the deadline moves it, or that to a ConnectRequest. No session
// expires before its deadline. This check knows only what clients send and receive.
//
// An ensemble cannot promise that if it has no leases, as with a server of Apache, or if the clock
// of a server has stood still during a lease. Without leases, a session expires only after a
// silence of its timeout as far as the leader can know.
//
// In a storm of mild faults (fault.h), a session that its client has left ends before leaders have
// served for twice its timeout and 8 s in all, however often they change.
#pragma once

#include "sim/model.h"

struct client;
struct host;
struct world;

// The client has the response to a request, or to a ConnectRequest, that it sent at this time.
void check_session_answered(struct client *c, int64_t sent_ns);
void check_session_connected(struct client *c, int64_t sent_ns);
void check_session_heard(struct host *h, int64_t session); // the host has read bytes of it
void check_session_lead(struct host *h);                   // the server begins to lead
void check_session_turn(struct host *h);                   // after each turn of its server
void check_session_expired(struct world *w, struct model_session *s, int64_t zxid);
// Whether the client's session has expired before a deadline that the servers could not promise.
bool check_session_ended_early(const struct client *c);
