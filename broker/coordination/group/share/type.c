// SPDX-License-Identifier: Apache-2.0
//
// The operations of share groups. Their records have fewer fields than those of consumer groups.
#include "broker/coordination/group/share/share.h"

static const struct kmsg_struct *const topics =
    &kmsg_share_group_current_member_assignment_value_assigned_partition;

static void apply(struct kgroup *g, enum kmodern_record record, struct slice name,
                  const void *value)
{
    if (record == KMODERN_TOPICS) {
        kshare_topics_replay(g, value);
    } else if (record == KMODERN_EPOCH && !value) {
        kshare_group_on_deleted(g);
    }
    if (record == KMODERN_CURRENT && value) {
        const struct share_group_current_member_assignment_value *v = value;
        struct kmodern_current to = {.epoch = v->member_epoch,
                                     .previous_epoch = v->previous_member_epoch};
        to.assigned = kmodern_partitions_decode(g->coord, topics, v->assigned_partitions,
                                                v->assigned_partitions_n, 0);
        kmodern_apply(g, record, name, &to);
    } else if (record == KMODERN_METADATA && value) {
        const struct share_group_member_metadata_value *v = value;
        struct kmodern_metadata to = {.rack_id = v->rack_id,
                                      .client_id = v->client_id,
                                      .client_host = v->client_host,
                                      .subscribed_topic_names = v->subscribed_topic_names,
                                      .subscribed_topic_names_n = v->subscribed_topic_names_n,
                                      .rebalance_timeout_ms = -1};
        kmodern_apply(g, record, name, &to);
    } else if (record == KMODERN_EPOCH && value) {
        const struct share_group_metadata_value *v = value;
        kmodern_apply(g, record, name, &(struct kmodern_epoch){v->epoch, v->metadata_hash});
    } else {
        kmodern_apply(g, record, name, value);
    }
}

static void put(struct kgroup *g, enum kmodern_record record, struct slice name, const void *value)
{
    if (record == KMODERN_CURRENT) {
        const struct kmodern_current *v = value;
        struct share_group_current_member_assignment_value to = {
            .member_epoch = v->epoch, .previous_member_epoch = v->previous_epoch};
        to.assigned_partitions =
            kmodern_partitions_encode(g->coord, v->assigned, topics, &to.assigned_partitions_n);
        kmodern_put(g, KGROUP_SHARE, record, name, &to);
    } else if (record == KMODERN_METADATA) {
        const struct kmodern_metadata *v = value;
        struct share_group_member_metadata_value to = {v->rack_id, v->client_id, v->client_host,
                                                       v->subscribed_topic_names,
                                                       v->subscribed_topic_names_n};
        kmodern_put(g, KGROUP_SHARE, record, name, &to);
    } else {
        must(record == KMODERN_EPOCH);
        const struct kmodern_epoch *v = value;
        struct share_group_metadata_value to = {v->epoch, v->metadata_hash};
        kmodern_put(g, KGROUP_SHARE, record, name, &to);
    }
}

static void visit_shares(const struct kgroup *g, kgroup_position_fn *visit, void *ctx)
{
    const struct kshare_group *s = g->modern->share;
    for (struct kshare_topic *t = s ? TAILQ_FIRST(&s->topics) : NULL; t; t = TAILQ_NEXT(t, link)) {
        bool exists = !t->is_deleting && kcatalog_get_id(&g->coord->catalog, &t->id);
        for (int32_t i = 0; exists && i < t->marks_n; i++) {
            if (t->marks[i] == KSHARE_READY) {
                visit(ctx, &(struct kgroup_position){.group = g->id.name,
                                                     .topic = t->name,
                                                     .partition = i,
                                                     .shared_topic = &t->id});
            }
        }
    }
}

static size_t bytes_of(const struct kgroup *g)
{
    const struct kshare_group *s = g->modern->share;
    return kmodern_bytes(g) +
           (s ? sizeof(*s) + s->record_bytes + s->ids.n * 2 * sizeof(struct kshare_topic) : 0);
}

static const struct kgroup_members_config *config_of(const struct kgroup_config *all)
{
    return &all->share;
}

const struct kmodern_ops kshare_group_ops = {
    .group = {.name = "share",
              .state_name = kmodern_state_name,
              .visit_positions = visit_shares,
              .delete_empty = kshare_group_delete,
              .bytes = bytes_of,
              .confirm = kmodern_repeat_epoch,
              .serve_classic = kmodern_refuse_classic},
    .formats =
        {[KMODERN_CURRENT] = {14, &kmsg_share_group_current_member_assignment_value},
         [KMODERN_TARGET] = {13, &kmsg_consumer_group_target_assignment_member_value},
         [KMODERN_ASSIGNMENT_EPOCH] = {12, &kmsg_consumer_group_target_assignment_metadata_value},
         [KMODERN_METADATA] = {10, &kmsg_share_group_member_metadata_value},
         [KMODERN_TOPICS] = {15, &kmsg_share_group_state_partition_metadata_value},
         [KMODERN_EPOCH] = {11, &kmsg_share_group_metadata_value}},
    .apply = apply,
    .put = put,
    .config = config_of,
    .assign = kassign_simple,
    .assignable = kshare_topics_ready,
    .former_epoch = kshare_group_former_epoch,
    .drop = kshare_group_drop};
