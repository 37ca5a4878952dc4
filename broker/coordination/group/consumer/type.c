// SPDX-License-Identifier: Apache-2.0
//
// The operations of consumer groups: mostly the forms of their records.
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

static bool key_of(const struct kgroup *g, struct slice topic, int32_t index,
                   struct kmodern_partition *key)
{
    const struct kcatalog_topic *t = kcatalog_get(&g->coord->catalog, topic);
    if (t && t->partitions) {
        *key = (struct kmodern_partition){t->id, index, 0};
    }
    return t && t->partitions;
}

static const struct kgroup_members_config *config_of(const struct kgroup_config *all)
{
    return &all->consumer;
}

const struct kmodern_ops kconsumer_ops = {
    .group = {.name = "consumer",
              .state_name = kmodern_state_name,
              .visit_positions = koffset_visit_all,
              .check_commit = kmodern_check_commit,
              .check_fetch = kmodern_check_fetch,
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
    .downgrade = kconsumer_downgrade,
    .is_off = kconsumer_is_off,
    .key_of = key_of};
