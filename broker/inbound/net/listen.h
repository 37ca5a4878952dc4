// SPDX-License-Identifier: Apache-2.0
//
// The ports of the listeners in the settings.
#pragma once

#include "broker/config/settings.h"
#include "env.h"

struct knet;

struct klistening {
    struct {
        uint32_t listener; // env's id
        uint16_t port;     // that was bound
    } v[KLISTENERS_MAX];   // in the order of the settings
    size_t n;
    bool holds_tls;
};

// Finds the address to listen on. It may block, so it is called before the loop runs.
must_check enum err klistener_resolve(struct env *env, const struct klistener *l,
                                      struct net_addr *at);
const char *klistener_why_not(enum err e); // explains why a port cannot be opened
// Opens all ports. On failure a line has been logged that says what to do.
must_check enum err knet_listen(struct knet *net, struct klistening *ports);
// While the ports with TLS are held, their new connections wait before the handshake.
void knet_hold_tls(struct knet *net, struct klistening *ports, bool is_held);
void knet_unlisten(struct knet *net, const struct klistening *ports);
void knet_on_accept(struct knet *net, const struct klistening *ports, const struct env_event *ev);
