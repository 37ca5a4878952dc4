// SPDX-License-Identifier: Apache-2.0
//
// The committed offsets of groups. The type of a group says who may commit and fetch them.
#pragma once

#include "broker/coordination/group/common/writes.h"

// The offsets that all groups have in one topic.
struct ktopic_offsets {
    struct kname name; // first
    LIST_HEAD(, koffset) all;
};

struct koffset {
    struct kname key; // first: the topic's name, then the partition as int32
    struct kgroup *group;
    struct ktopic_offsets *topic;
    LIST_ENTRY(koffset) topic_link;
    int64_t offset;
    int32_t leader_epoch;
    int32_t pending; // writes in flight and open transactions
    bool known;      // a commit is durable, so the other fields are valid
    uint8_t origin;  // an enum korigin
    struct slice metadata;
    struct kmsg_uuid topic_id; // null if the commit has named the topic only by its name
    int64_t commit_ms;
    int64_t expire_ms; // -1: by retention_ms
    uint64_t write;    // the id of its write, or the log offset of its loaded record
    uint64_t born;     // the id of its first write; older writes are of a deleted predecessor
};

// An offset that an open transaction has committed, as its encoded record.
struct ktxn_offset {
    TAILQ_ENTRY(ktxn_offset) link;
    int64_t producer;
    uint64_t write; // as in struct koffset
    struct slice key, value;
};

// ---- offsets.c

// Whether the offset may be of the topic with this id. A null id on either side matches any.
bool koffset_is_of(const struct koffset *o, const struct kmsg_uuid *id);
bool koffset_is_of_former_topic(const struct kgroup_coord *c, const struct koffset *o);
struct slice koffset_topic(const struct koffset *o);
int32_t koffset_partition(const struct koffset *o);
struct koffset *koffset_find(struct kgroup_coord *c, const struct kgroup *g, struct slice topic,
                             int32_t partition);
struct koffset *koffset_make(struct kgroup_coord *c, struct kgroup *g, struct slice topic,
                             int32_t partition); // or returns the existing offset
void koffset_set(struct koffset *o, const struct offset_commit_value *v, enum korigin origin,
                 uint64_t write);
void koffset_drop(struct kgroup_coord *c, struct kgroup *g, struct koffset *o);
void koffset_drop_all(struct kgroup *g); // with their table
size_t kmemory_offset_size(const struct kgroup *g, struct slice topic, struct slice metadata);
// A write or a transaction has ended. `v` is NULL if it has failed.
void koffset_settle(struct koffset *o, const struct offset_commit_value *v, enum korigin origin,
                    uint64_t write);
void koffset_visit_all(const struct kgroup *g, kgroup_position_fn *visit, void *ctx);
// Returns the offsets sorted by topic and partition, followed by NULL.
struct koffset **koffset_sorted(struct kgroup_coord *c, const struct kgroup *g);

// ---- commit.c, fetch.c

// A TxnOffsetCommit comes as version 10 if its client knows the errors of the consumer protocol.
enum { KCOMMIT_WITH_MEMBERS = 1, KCOMMIT_WITH_MEMBER_EPOCH = 9, KCOMMIT_WITH_TOPIC_IDS = 10 };

// A position in the request, for visiting the partitions without an error. It begins at {-1, -1,
// -1}.
struct kcommit_cursor {
    int32_t topic, partition, item;
};

const struct offset_commit_request_partition *kcommit_next(const struct kwaiter *t,
                                                           struct kcommit_cursor *at);
// `check` takes the place of the check_commit of the group's type, unless it is NULL.
void kcommit_serve(struct kgroup_coord *c, const struct kcoord_request *r,
                   void (*check)(const struct kgroup *g, struct kwaiter *t));
void kcommit_on_written(struct kgroup_coord *c, const struct kwrite *w, bool ok);
void kgroup_on_offset_fetch(struct kgroup_coord *c, const struct kcoord_request *r);

// ---- txn_offsets.c

// Keeps the offset until its transaction ends.
void ktxn_offset_add(struct kgroup_part *part, int64_t producer, uint64_t write, struct slice key,
                     struct slice value);
// Counts the offsets of the transactions that are open at the end of a load as pending.
void ktxn_offsets_restore(struct kgroup_coord *c, struct kgroup_part *part);
void ktxn_offsets_complete(struct kgroup_coord *c, int32_t partition, int64_t producer,
                           bool commit);
void ktxn_offset_drop(struct kgroup_part *part, struct ktxn_offset *o);
