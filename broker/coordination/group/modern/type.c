// SPDX-License-Identifier: Apache-2.0
//
// The operations that types of groups share: who may commit and fetch offsets, the requests of the
// classic protocol, and the change to a classic group.
#include "broker/base/text.h"
#include "broker/coordination/group/modern/modern.h"

int16_t kmodern_find_shown(struct kgroup_coord *c, struct slice id, enum kgroup_type type,
                           struct kgroup **g, struct slice *message)
{
    int16_t error = kgroup_status(c, id, false);
    struct kgroup *found = error ? NULL : kgroup_find(c, id);
    if (!error && (!found || found->type != type)) {
        error = KERR_GROUP_ID_NOT_FOUND;
        *message = kgroup_not_found(c, id, type);
    } else if (!error && !kwrites_have_room(found->part)) {
        error = KERR_COORDINATOR_LOAD_IN_PROGRESS; // clients retry
    }
    *g = error ? NULL : found;
    return error;
}

// ---- offsets

// A commit from an older epoch counts if the member has owned each of its partitions since then.
// So a commit does not fail just because a heartbeat has overtaken it.
static bool has_owned_all(const struct kmodern_member *m, const struct kwaiter *t)
{
    const struct offset_commit_request *q = t->request->msg;
    const struct offset_commit_request_partition *p;
    for (struct kcommit_cursor at = {-1, -1, -1}; (p = kcommit_next(t, &at));) {
        struct kmodern_partition key;
        if (!kmodern_ops(m->group)->key_of(m->group, q->topics[at.topic].name, p->partition_index,
                                           &key)) {
            return false;
        }
        const struct kmodern_partition *owned = kmodern_partitions_find(m->current.assigned, &key);
        owned = owned ? owned : kmodern_partitions_find(m->current.revoking, &key);
        if (!owned || owned->epoch > q->generation_id_or_member_epoch) {
            return false;
        }
    }
    return true;
}

// Kafka: ConsumerGroup.validateOffsetCommit
int16_t kmodern_check_commit(const struct kgroup *g, const struct kwaiter *t)
{
    const struct kcoord_request *r = t->request;
    const struct offset_commit_request *q = r->msg;
    int32_t epoch = q->generation_id_or_member_epoch;
    if ((epoch < 0 && !kgroup_members(g)) ||
        (r->in_txn && epoch == -1 && !q->member_id.n && !q->group_instance_id.p)) {
        return KERR_NONE;
    }
    const struct kmodern_member *m = kmodern_find(g, q->member_id);
    if (!m) {
        return KERR_UNKNOWN_MEMBER_ID;
    }
    if (!r->in_txn && !kmodern_is_classic(m) && r->version < KCOMMIT_WITH_MEMBER_EPOCH) {
        return KERR_UNSUPPORTED_VERSION;
    }
    if (epoch == m->current.epoch || (epoch < m->current.epoch && has_owned_all(m, t))) {
        return KERR_NONE;
    }
    bool is_old = kmodern_is_classic(m) || (r->in_txn && r->version < KCOMMIT_WITH_TOPIC_IDS);
    return is_old ? KERR_ILLEGAL_GENERATION : KERR_STALE_MEMBER_EPOCH;
}

// Clients that are no members name none. Kafka: ConsumerGroup.validateOffsetFetch
int16_t kmodern_check_fetch(const struct kgroup *g, const struct offset_fetch_request_group *q)
{
    if (!q->member_id.p && q->member_epoch < 0) {
        return KERR_NONE;
    }
    const struct kmodern_member *m = kmodern_find(g, q->member_id);
    return !m                                    ? KERR_UNKNOWN_MEMBER_ID
           : q->member_epoch == m->current.epoch ? KERR_NONE
           : kmodern_is_classic(m)               ? KERR_ILLEGAL_GENERATION
                                                 : KERR_STALE_MEMBER_EPOCH;
}

// ---- the classic protocol

bool kmodern_refuse_classic(struct kgroup *g, const struct kcoord_request *r)
{
    if (r->key == KAPI_join_group) {
        kjoin_respond_error(g->coord, r, SLICE_LIT(""), KERR_INCONSISTENT_GROUP_PROTOCOL);
    } else if (r->key == KAPI_leave_group) {
        kgroup_refuse(g->coord, r, KERR_UNKNOWN_MEMBER_ID);
    } else {
        kwrites_respond(g, r, kgroup_refusal(g->coord, r, KERR_UNKNOWN_MEMBER_ID), NULL);
    }
    return true;
}

bool kmodern_serve_first_join(struct kgroup *g, const struct kcoord_request *r)
{
    const struct join_group_request *q = r->msg;
    if (q->member_id.n || !kwrites_may_begin(g->coord, g->part)) {
        kjoin_respond_error(g->coord, r, q->member_id,
                            q->member_id.n ? KERR_UNKNOWN_MEMBER_ID
                                           : KERR_COORDINATOR_NOT_AVAILABLE);
        return true;
    }
    kmodern_become_classic(g); // an empty group takes the type of its first member
    return false;
}

// An earlier release reads only classic records. Without one, it would count the retention of a
// group's offsets from their commits, and delete those of idle partitions at once.
void kmodern_downgrade_if_off(struct kgroup_coord *c, int32_t partition)
{
    struct kgroup_part *part = &c->parts[partition];
    bool is_loaded = kframe_state(&c->frame, partition) == KFRAME_LOADED;
    for (struct kgroup *g = is_loaded ? TAILQ_FIRST(&part->groups) : NULL; g;
         g = TAILQ_NEXT(g, link)) {
        if (g->modern && kmodern_ops(g)->is_off && kmodern_ops(g)->is_off(g) &&
            kwrites_may_begin(c, part)) {
            kmodern_ops(g)->downgrade(g);
        }
    }
}

void kmodern_become_classic(struct kgroup *g)
{
    kmodern_put_tombstones(g);
    ktext_set(&g->protocol_type, SLICE_LIT("consumer"));
    g->since_ms = g->coord->frame.wall.ms;
    kmemory_count_group(g, true);
    struct group_metadata_value v = krecords_value_of(g, false);
    v.leader = SLICE_NULL;
    kclassic_put_record(g, &v);
}
