// SPDX-License-Identifier: Apache-2.0
//
// Topics that are made because a client names them (auto.create.topics.enable).
//
// Kafka answers such a Metadata request with LEADER_NOT_AVAILABLE, and the client asks again later,
// some after a second. Here the first answer waits until the topic is there, which takes some
// milliseconds. If the coordination service is away nobody waits, since the requests behind this
// one on its connection would wait as well. Nor does the first to name a topic in the seconds after
// a deletion: that client looks whether the topic is gone.
#pragma once

#include "broker/admin/internal_topics.h"
#include "broker/base/names.h"
#include "broker/base/purgatory.h"
#include "broker/base/update.h"
#include "broker/wire/api.h"

struct kadmin;

struct kauto_create {
    struct knames coming;    // topics that are being made, by their folded names
    int64_t replicas_coming; // of those, on this broker
    struct kinternal_topics internal;
    bool slow;              // the last one had to be answered before its topic was there
    struct mono gone_until; // a while after topics have been deleted
};

void kauto_create_init(struct kauto_create *u, uint64_t seed);
void kauto_create_fini(struct kauto_create *u);
// Makes the topic with the broker's defaults. The name is valid. False: that is under way, the
// name collides with another, or there are too few brokers or open files.
bool kauto_create_topic(struct kadmin *admin, struct slice name);
// The error for a Metadata request that names a topic which may be created, and is not there.
int16_t kauto_create_error(const struct kadmin *admin, struct slice name);
// Waits until the topics that a Metadata request names are created. made: the request is the first
// to name one of them. False: it does not wait, and `done` is not called.
must_check bool kauto_create_wait(struct kadmin *admin, const struct metadata_request *q, bool made,
                                  struct arena *mem, void (*done)(void *owner), void *owner);
void kauto_create_on_delete(struct kadmin *admin); // topics have been deleted for a client
void kauto_create_check(struct kadmin *admin);     // after topics have changed
