// SPDX-License-Identifier: Apache-2.0
//
// struct kforward: a request of administration for Kafka's controllers. A client's request travels
// in an Envelope, so that the controller applies her ACLs and quotas. Kafka: ForwardingManager.
//
// Only a few requests are with the source of metadata at a time. The others wait here as the
// structs of their owners, so they need no further memory, and a cancelled one is never sent.
// The source returns a response when this broker's metadata show what the request has changed.
#pragma once

#include "broker/base/purgatory.h"
#include "broker/outbound/changes/change.h"

enum { KFORWARD_SLOTS = 4 };

// Whose request it is.
struct ksender {
    struct slice user, client_id; // The user is null for this broker itself.
    struct net_addr address;
    const char *ip; // the same as text; only for a topic that is created automatically
};

struct kforward {
    int16_t key, version; // A version that the controller has dropped is raised to its first one.
    const void *request;  // a struct of kmsg.h
    struct ksender sender;
    int32_t timeout_ms;
    bool is_large;
    struct arena *mem; // for the response
    void (*done)(void *owner);
    void *owner;

    // The result: a struct of kmsg.h, or NULL and why there is none. After KERR_REQUEST_TIMED_OUT
    // the request may have taken effect.
    void *response;
    int16_t error;
    const char *why;

    struct kadmin *admin;
    struct kdelayed delayed;
    struct kforward_slot *slot; // NULL: it is not in flight
    struct mono deadline;
};

// A request in flight. It stays there after its operation has ended, until the source answers.
struct kforward_slot {
    struct kchange change;
    struct kadmin *admin;
    struct kforward *of; // NULL: the operation has ended
};

// The caller has set the first group of members. False: it has failed, and `done` is not called.
must_check bool kforward_begin(struct kadmin *admin, struct kforward *f);
void kforward_cancel(struct kforward *f); // calls `done`
