// SPDX-License-Identifier: Apache-2.0
//
// Inside broker/cluster/kraft: how the entries of an image are made, found and removed.
#pragma once

#include "broker/cluster/kraft/image.h"

// Keys, in the arena. They sort as kraft_image_sorted() promises.
struct slice kraft_id_key(struct arena *a, int32_t id);
struct slice kraft_resource_key(struct arena *a, int8_t type, struct slice name);
struct slice kraft_scram_key(struct arena *a, struct slice user, int8_t mechanism);
struct slice kraft_quota_key(struct arena *a, const struct quota_record_entity *entity, int32_t n);

static inline struct slice kraft_uuid_key(const struct kmsg_uuid *id)
{
    return slice_of(id->bytes, sizeof(id->bytes));
}

void *kraft_entry_get(const struct kraft_image *m, enum kraft_kind kind, struct slice key);
// Returns the entry, which is zeroed if it is new, and notes its change.
void *kraft_entry_put(struct kraft_image *m, enum kraft_kind kind, struct slice key,
                      int64_t offset);
void kraft_entry_touch(struct kraft_image *m, struct kraft_entry *e, int64_t offset);
void kraft_entry_del(struct kraft_image *m, enum kraft_kind kind, struct slice key, int64_t offset);
struct kraft_topic *kraft_topic_get(const struct kraft_image *m, struct kmsg_uuid id);

// Copies all that *msg points to into one new block, behind `head` free bytes, and makes *msg point
// there. Returns the block.
void *kraft_own(const struct kmsg_struct *type, void *msg, size_t head);

// Applies the records of topics and partitions (topics.c).
must_check enum err kraft_topics_apply(struct kraft_image *m, const struct kraft_record *r,
                                       int64_t offset, struct arena *a, struct buf *why);
