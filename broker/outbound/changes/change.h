// SPDX-License-Identifier: Apache-2.0
//
// struct kchange: an operation that waits for the result of a change of the cluster. The metadata
// show the change later, with an update.
#pragma once

#include "broker/base/names.h"
#include "broker/base/update.h"

struct kadmin;

// The result is valid only during the call.
typedef void kchange_done(void *owner, const struct kcluster_update *result);

struct kchange {
    struct kname key; // first
    uint64_t id;
    bool is_open;
    kchange_done *done;
    void *owner;
};

// The message for a change, with a new id.
struct kcluster_change *kchange_message(struct kadmin *admin, enum kcluster_change_type type,
                                        struct slice topic);
void kchange_send(struct kadmin *admin, struct kcluster_change *message); // takes the message

// Waits for the result of a message that the caller sends. An earlier wait of *c is cancelled.
void kchange_await(struct kadmin *admin, struct kchange *c, const struct kcluster_change *message,
                   kchange_done *done, void *owner);
void kchange_cancel(struct kadmin *admin, struct kchange *c); // the change itself continues
void kchanges_on_result(struct kadmin *admin, const struct kcluster_update *result);
