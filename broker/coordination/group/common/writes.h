// SPDX-License-Identifier: Apache-2.0
//
// The records that the coordinator writes, and the responses that wait for them.
#pragma once

#include "broker/coordination/group/common/group.h"

enum kwrite_kind {
    KWRITE_COMMIT,     // offsets of `waiter`
    KWRITE_ASSIGNMENT, // the group in a new generation
    KWRITE_MEMBER,     // the group with a replaced static member
    KWRITE_GROUP,      // the group without members; no request waits for it
    KWRITE_REPLAYED,   // records of any groups that have taken effect already
    KWRITE_TOMBSTONES  // with or without a waiter
};

struct kwrite {
    struct kframe_write base; // first
    enum kwrite_kind kind;
    TAILQ_ENTRY(kwrite) link; // of the group
    struct kgroup *group;     // NULL if the group was dropped
    struct kmember *member;   // MEMBER; NULL if its JoinGroup no longer waits
    struct slice old_leader;  // MEMBER: the id that was replaced, if it led
    bool has_topic_ids;       // COMMIT
    struct wall wall;
    int32_t partition;
    TAILQ_ENTRY(kwrite) queue_link;
    struct buf batch; // until the write begins
    // The rest is for REPLAYED.
    struct kbatch_builder maker;
    uint64_t step; // that has put the last record
    size_t bytes;  // in the partition's backlog
    STAILQ_HEAD(, kheld) held;
};

// ---- records.c

enum { KRECORDS_KEY_OFFSET = 1, KRECORDS_KEY_GROUP = 2 }; // versions of keys; an offset may have 0

// A batch of a group's records that is being built.
struct krecords {
    struct kgroup_coord *c;
    struct kgroup *g;
    struct kbatch_builder maker;
    struct buf batch, key, value;
    bool has_group_record;
};

// Unless `txn` is NULL, the batch belongs to that request's transaction.
void krecords_begin(struct krecords *s, struct kgroup *g, const struct kcoord_request *txn);
// A NULL value makes a tombstone.
void krecords_put_offset(struct krecords *s, struct slice topic, int32_t partition,
                         const struct offset_commit_value *v, enum korigin origin);
// Encodes the key and the value of such a record.
void krecords_encode_offset(struct buf *key, struct buf *value, struct slice group,
                            struct slice topic, int32_t partition,
                            const struct offset_commit_value *v, enum korigin origin);
// Decodes the key and the value of an offset's record. Returns false if they cannot be read.
bool krecords_decode_offset(struct kgroup_coord *c, struct slice key, struct slice value,
                            struct offset_commit_key *k, struct offset_commit_value *v,
                            enum korigin *origin);
enum korigin krecords_get_origin(struct kin *rest); // of an offset's value, after its fields
bool krecords_decode(struct kgroup_coord *c, struct kin *in, int16_t version,
                     const struct kmsg_struct *type, void *msg);
void krecords_encode_group(struct buf *key, struct buf *value, struct kgroup *g,
                           const struct group_metadata_value *v); // sets g->has_record
void krecords_put_group(struct krecords *s, const struct group_metadata_value *v);
bool krecords_are_many(const struct krecords *s); // further records need another batch
struct kwrite *krecords_end(struct krecords *s, enum kwrite_kind kind);

// ---- writes.c

bool kwrites_are_queued(const struct kgroup_part *part); // so a group's record would have to wait
bool kwrites_have_room(const struct kgroup_part *part);
void kwrites_submit(struct kgroup_coord *c, struct kwrite *w, bool has_group_record);
void kwrites_put_replayed(struct kgroup *g, struct slice key, struct slice value);
void kwrites_flush(struct kgroup_coord *c); // at the end of a step
// Releases the held responses. Returns false if the partition must be loaded again.
bool kwrites_on_replayed(struct kgroup_coord *c, struct kwrite *w, int16_t error);
void kwrites_cancel(struct kgroup_coord *c, struct kgroup_part *part); // after its groups have gone
void kwrite_free(void *write);
// These send or return a response that has nothing but its error_code.
void kgroup_refuse(struct kgroup_coord *c, const struct kcoord_request *r, int16_t error);
void *kgroup_refusal(struct kgroup_coord *c, const struct kcoord_request *r, int16_t error);
// Whether records of a partition may be put now. If not, the client should retry.
bool kwrites_may_begin(const struct kgroup_coord *c, const struct kgroup_part *part);
size_t kwrites_record_max(const struct kgroup *g); // bytes of a name and a value
// Responds when all that was put into the group's partition is committed. If that fails, the
// response is made by refuse(), or is empty but for its error_code if refuse is NULL.
void kwrites_respond(struct kgroup *g, const struct kcoord_request *r, const void *response,
                     void (*refuse)(struct kgroup_coord *c, const struct kcoord_request *r,
                                    int16_t error));
// The same for an item of a waiter.
void kwrites_await(struct kgroup *g, struct kwaiter *t, int32_t item);
