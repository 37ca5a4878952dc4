// SPDX-License-Identifier: Apache-2.0
//
// The parts of the steps that concern groups of all types. A new type needs a number in
// enum kgroup_type, and rows for its operations and its requests in step.c.
#pragma once

#include "broker/coordination/group/consumer/consumer.h"
#include "broker/coordination/group/kgroup.h"
#include "broker/coordination/group/share/share.h"
#include "broker/coordination/group/streams/streams.h"

// ---- describe.c

void kgroup_on_list_groups(struct kgroup_coord *c, const struct kcoord_request *r);
void kgroup_on_describe_groups(struct kgroup_coord *c, const struct kcoord_request *r);

// ---- delete.c

void kgroup_drop(struct kgroup_coord *c, struct kgroup *g); // waiters get NOT_COORDINATOR
void kgroup_drop_unused(struct kgroup_coord *c);            // at the end of a step
void kgroup_on_delete_groups(struct kgroup_coord *c, const struct kcoord_request *r);
void kgroup_on_offset_delete(struct kgroup_coord *c, const struct kcoord_request *r);
void kdelete_topic(struct kgroup_coord *c, struct slice topic, const struct kmsg_uuid *id);
void kdelete_expired(struct kgroup_coord *c);

// ---- outside.c

void kgroup_on_offset_commit(struct kgroup_coord *c, const struct kcoord_request *r);

// ---- subscription.c

struct ksubscription {
    struct knames topics;
    int32_t names; // that were read
    bool unknown;  // the group may use any topic
};

void ksubscription_init(struct ksubscription *s, struct kgroup_coord *c, const struct kgroup *g);
void ksubscription_fini(struct ksubscription *s);
bool ksubscription_has(const struct ksubscription *s, struct slice topic);

// ---- load.c

void kload_begin(struct kgroup_coord *c, const struct kcoord_event *ev);
bool kload_take(void *coord, int32_t partition, const struct kbatch *b, const struct krecord *r);
void kload_end(struct kgroup_coord *c, int32_t partition, int16_t error);
void kload_unload(struct kgroup_coord *c, int32_t partition);
