// SPDX-License-Identifier: Apache-2.0
//
// struct kchange: an operation that waits for the result of a change of the cluster. The metadata
// show the change later, with an update.
#pragma once

#include "broker/base/names.h"
#include "broker/base/update.h"

struct kadministration;

struct kchange {
    struct kname key; // first
    uint64_t id;
    bool is_open;
    // The result is valid during the call.
    void (*done)(void *owner, const struct kcluster_news *result);
    void *owner;
};

// The message for a change, with a new id.
struct kcluster_ask *kadmin_make_ask(struct kadministration *admin, enum kcluster_ask_type type,
                                     struct slice topic);
void kadmin_send(struct kadministration *admin, struct kcluster_ask *ask); // takes the message

// Waits for the result of a message that the caller sends. An earlier wait of *c is cancelled.
void kchange_await(struct kadministration *admin, struct kchange *c, const struct kcluster_ask *ask,
                   void (*done)(void *owner, const struct kcluster_news *result), void *owner);
void kchange_cancel(struct kadministration *admin, struct kchange *c); // the change itself goes on
void kchanges_on_result(struct kadministration *admin, const struct kcluster_news *result);
