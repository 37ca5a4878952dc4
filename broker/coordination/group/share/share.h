// SPDX-License-Identifier: Apache-2.0
//
// What a share group (KIP-932) has beyond modern.h: the list of its share partitions, whose state
// is at the share coordinators. A partition is assigned only after its state is initialized.
//
// The list and that state are in different logs, so each change of both is an errand:
//
//   1. The list says what is intended: partitions are initializing, or a topic is being deleted.
//   2. When that is committed, the share coordinators are asked (KACTION_SHARE_STATE).
//   3. The list says what has been done, and the client gets its response when that is committed.
//
// If the errand fails or the coordinator changes, the list still names all state that may exist.
// The next heartbeat or the client's retry then begins a new errand. A group has one errand at a
// time. The state epoch is the group's epoch of step 1, so a late initialization or deletion is
// fenced. That also holds if the group is deleted and made anew, because its epochs go on.
#pragma once

#include "broker/coordination/group/modern/modern.h"
#include "broker/coordination/share_state/request.h"

enum kshare_mark { KSHARE_UNUSED, KSHARE_INITIALIZING, KSHARE_READY };

struct kshare_topic {
    struct kname by_id; // first
    TAILQ_ENTRY(kshare_topic) link;
    struct kmsg_uuid id;
    struct slice name;
    uint8_t *marks; // an enum kshare_mark for each partition
    int32_t marks_n;
    bool is_deleting;
};

enum kerrand_type {
    KERRAND_INITIALIZE, // partitions that members subscribe to
    KERRAND_REPAIR,     // state that the share coordinator has lost
    KERRAND_ALTER,
    KERRAND_DELETE_TOPICS,
    KERRAND_DELETE_GROUP
};

struct kerrand {
    struct kname by_id; // first: in kgroup_coord.errands
    uint64_t id;
    enum kerrand_type type;
    struct kgroup *group;
    bool is_sent; // to the share coordinators
    // The client's waiter, if there is one. `item` is for errors of the whole errand.
    struct kframe_write client;
    struct kerrand_partition {
        struct kmsg_uuid topic;
        int32_t index;
        int32_t item; // of the waiter
        int64_t start_offset;
    } *partitions;
    size_t n, cap;
    int32_t state_epoch;
};

struct kshare_group {
    TAILQ_HEAD(, kshare_topic) topics;
    struct knames ids;
    size_t record_bytes; // at most, with all marks in use
    // The rest is not stored.
    struct kerrand *errand; // or NULL
    struct mono since;      // it was loaded or created
    int32_t checked_epoch;  // in which all subscribed partitions were ready
    struct mono retry_at;   // after an errand has failed
    struct mono repair_at;
    bool has_warned; // of lost state
};

extern const struct kmodern_ops kshare_group_ops;

// ---- topics.c

struct kshare_group *kshare_group_of(struct kgroup *g); // makes it at the first call
void kshare_group_drop(struct kgroup *g);
void kshare_group_on_deleted(const struct kgroup *g); // before it loses its epoch
// Returns an epoch that no deleted group of this name has exceeded.
int32_t kshare_group_former_epoch(const struct kgroup *g);
void kshare_topics_replay(struct kgroup *g,
                          const struct share_group_state_partition_metadata_value *v);
struct kshare_topic *kshare_topics_find(const struct kgroup *g, const struct kmsg_uuid *id);
enum kshare_mark kshare_topic_mark(const struct kshare_topic *t, int32_t index); // t may be NULL
// Returns how many of the topic's first partitions are ready.
int32_t kshare_topics_ready(const struct kgroup *g, const struct kcatalog_topic *of);
// kshare_topics_put() must follow the next two in the same step. It replays the record, which ends
// all pointers to topics.
//
// Returns the topic with room for all its marks, or NULL if that would exceed a limit.
struct kshare_topic *kshare_topics_add(struct kgroup *g, const struct kcatalog_topic *of);
void kshare_topic_begin_deletion(struct kshare_topic *t);
void kshare_topics_put(struct kgroup *g);

// ---- errand.c

// The group must have none. Partitions are added, and then kerrand_begin() follows.
struct kerrand *kerrand_new(struct kgroup *g, enum kerrand_type type);
void kerrand_add(struct kerrand *e, const struct kcatalog_topic *t, int32_t index, int32_t item,
                 int64_t start_offset);
// `client` may be NULL. An errand without partitions ends inside this call.
void kerrand_begin(struct kerrand *e, struct kwaiter *client, int32_t item);
void kerrand_on_results(struct kgroup_coord *c, const struct kcoord_event *ev);
void kerrand_cancel(struct kerrand *e); // the group is being dropped
// Begins an errand if subscribed partitions need one.
void kerrand_begin_if_due(struct kgroup *g);

// ---- heartbeat.c, describe.c, offsets.c

static inline bool kshare_is_on(const struct kgroup_coord *c)
{
    return c->set.view.features->levels[KFEATURE_SHARE] > 0;
}

void kgroup_on_share_heartbeat(struct kgroup_coord *c, const struct kcoord_request *r);
void kgroup_on_share_describe(struct kgroup_coord *c, const struct kcoord_request *r);
// Responds with the share partitions of the request's only group, without their offsets.
void kgroup_on_list_share_partitions(struct kgroup_coord *c, const struct kcoord_request *r);
// A share group's state has no room for a mark, so all of its offsets have the same origin.
enum korigin kshare_group_origin(const struct kgroup *g);
void kgroup_on_alter_share_offsets(struct kgroup_coord *c, const struct kcoord_request *r);
void kgroup_on_delete_share_offsets(struct kgroup_coord *c, const struct kcoord_request *r);
// Deletes an empty share group for an item of DeleteGroups. Returns the number of its partitions.
size_t kshare_group_delete(struct kgroup *g, struct kwaiter *t, int32_t item);
