// SPDX-License-Identifier: Apache-2.0
//
// The operations of consumer groups: their records, and who may commit and fetch their offsets.
#include "broker/coordination/group/consumer/consumer.h"

static const struct kmsg_struct *const topics =
    &kmsg_consumer_group_current_member_assignment_value_assigned_partition;

// A state that a later release has added counts as a revocation, which the member confirms.
static enum kmodern_member_state state_of(int8_t stored)
{
    return stored == KMODERN_STABLE || stored == KMODERN_UNRELEASED
               ? (enum kmodern_member_state)stored
               : KMODERN_UNREVOKED;
}

static void apply(struct kgroup *g, enum kmodern_record record, struct slice name,
                  const void *value)
{
    struct kmodern_current to;
    if (record == KMODERN_CURRENT && value) {
        const struct consumer_group_current_member_assignment_value *v = value;
        int32_t since = v->member_epoch > 0 ? v->member_epoch : 0;
        to = (struct kmodern_current){
            v->member_epoch, v->previous_member_epoch, state_of(v->state),
            kmodern_partitions_decode(g->coord, topics, v->assigned_partitions,
                                      v->assigned_partitions_n, since),
            kmodern_partitions_decode(g->coord, topics, v->partitions_pending_revocation,
                                      v->partitions_pending_revocation_n, since)};
        value = &to;
    }
    kmodern_apply(g, record, name, value);
}

static void put(struct kgroup *g, enum kmodern_record record, struct slice name, const void *value)
{
    struct consumer_group_current_member_assignment_value to = {0};
    if (record == KMODERN_CURRENT) {
        const struct kmodern_current *v = value;
        to.member_epoch = v->epoch;
        to.previous_member_epoch = v->previous_epoch;
        to.state = (int8_t)v->state;
        to.assigned_partitions =
            kmodern_partitions_encode(g->coord, v->assigned, topics, &to.assigned_partitions_n);
        to.partitions_pending_revocation = kmodern_partitions_encode(
            g->coord, v->revoking, topics, &to.partitions_pending_revocation_n);
        value = &to;
    }
    kmodern_put(g, KGROUP_CONSUMER, record, name, value);
}

// A commit from an older epoch counts if the member has owned each of its partitions since then.
// So a commit does not fail just because a heartbeat has overtaken it.
static bool has_owned_all(const struct kmodern_member *m, const struct kwaiter *t)
{
    const struct offset_commit_request *q = t->request->msg;
    const struct offset_commit_request_partition *p;
    for (struct kcommit_cursor at = {-1, -1, -1}; (p = kcommit_next(t, &at));) {
        const struct kcatalog_topic *topic =
            kcatalog_get(&m->group->coord->catalog, q->topics[at.topic].name);
        if (!topic || !topic->partitions) {
            return false;
        }
        struct kmodern_partition key = {topic->id, p->partition_index, 0};
        const struct kmodern_partition *owned = kmodern_partitions_find(m->current.assigned, &key);
        owned = owned ? owned : kmodern_partitions_find(m->current.revoking, &key);
        if (!owned || owned->epoch > q->generation_id_or_member_epoch) {
            return false;
        }
    }
    return true;
}

// Kafka: ConsumerGroup.validateOffsetCommit
static int16_t check_commit(const struct kgroup *g, const struct kwaiter *t)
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
static int16_t check_fetch(const struct kgroup *g, const struct offset_fetch_request_group *q)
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

static const struct kgroup_members_config *config_of(const struct kgroup_config *all)
{
    return &all->consumer;
}

const struct kmodern_ops kconsumer_ops = {
    .group = {.name = "consumer",
              .state_name = kmodern_state_name,
              .visit_positions = koffset_visit_all,
              .check_commit = check_commit,
              .check_fetch = check_fetch,
              .bytes = kmodern_bytes,
              .confirm = kmodern_repeat_epoch,
              .serve_classic = kconsumer_serve_classic},
    .formats =
        {[KMODERN_CURRENT] = {8, &kmsg_consumer_group_current_member_assignment_value},
         [KMODERN_TARGET] = {7, &kmsg_consumer_group_target_assignment_member_value},
         [KMODERN_ASSIGNMENT_EPOCH] = {6, &kmsg_consumer_group_target_assignment_metadata_value},
         [KMODERN_METADATA] = {5, &kmsg_consumer_group_member_metadata_value},
         [KMODERN_PATTERN] = {16, &kmsg_consumer_group_regular_expression_value},
         [KMODERN_TOPICS] = {4, &kmsg_consumer_group_partition_metadata_value},
         [KMODERN_EPOCH] = {3, &kmsg_consumer_group_metadata_value}},
    .apply = apply,
    .put = put,
    .config = config_of,
    .is_exclusive = true,
    .drops_topics = true,
    .downgrade = kconsumer_downgrade};
