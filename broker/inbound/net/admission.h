// SPDX-License-Identifier: Apache-2.0
//
// struct kadmission: the limits on the number of connections and on the rate of new ones, for the
// broker, for each listener and for each client address.
//
// A connection above a maximum count is closed. A connection above the rate of the broker or of its
// listener is throttled, and one above the rate of its address is closed. If there are several
// listeners, the broker's limits do not apply to the inter-broker listener: its connections
// displace the least recently used ones of the others.
//
// A connection counts from its accept, so also during its TLS handshake. On a controller listener
// any new connection may be that of a node. So it displaces the least recently used one, and stops
// counting when it is admitted as a node.
#pragma once

#include "broker/base/rate.h"
#include "broker/config/settings.h"
#include "broker/inbound/net/request.h"
#include "env.h"

enum { KADDRESS_TEXT = 40 };

struct kadmission {
    struct kaccount rate;
    int64_t count, handshakes; // the first includes the second
    // The broker and the controller of a node share the limit of open files. Each tells the other
    // how many its connections and partitions use. NULL: there is no other.
    _Atomic int64_t *own_files;
    const _Atomic int64_t *other_files;
    struct kentrance {
        struct knet *net;
        bool is_gated;
        int64_t count;
        struct kaccount rate;
    } listeners[KLISTENERS_MAX];
    struct knames addresses;
    TAILQ_HEAD(, kaddress) unused; // without connections, oldest first
    struct buf overrides_text;     // max.connections.per.ip.overrides
    struct koverride *overrides;
    size_t overrides_n, overrides_cap;
    uint64_t first_lookup; // id of the lookup for overrides[0]
};

void kadmission_init(struct knet *net); // before the loop runs
void kadmission_fini(struct kadmission *a);
// Applies the limits after the broker's settings have changed.
void kadmission_configure(struct knet *net);
void kadmission_on_looked_up(struct knet *net, const struct env_event *ev);

void kadmission_tell_files(struct knet *net);
struct env_gate kadmission_gate(struct knet *net, size_t listener);

// Counts a new connection. If it returns false, it has logged why, and the caller closes the
// connection.
bool kadmission_admit(struct knet *net, struct kconn *c);
void kadmission_on_closed(struct kconn *c);
void kadmission_exempt(struct kconn *c); // it no longer counts, also for the rates

// An IP address as Java prints it.
void kaddress_fmt(const struct net_addr *a, char text[KADDRESS_TEXT]);
