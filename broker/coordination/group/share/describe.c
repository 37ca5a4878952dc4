// SPDX-License-Identifier: Apache-2.0
//
// ShareGroupDescribe, and the part of DescribeShareGroupOffsets that the group's coordinator has.
// The broker passes one group at a time (net/split.h), so a response waits for one partition.
#include "broker/coordination/group/share/share.h"

static void describe(struct kgroup_coord *c, const struct kgroup *g,
                     struct share_group_describe_response_group *to)
{
    const struct kmodern *s = g->modern;
    to->group_state = slice_str(kmodern_state_name(g));
    to->group_epoch = s->epoch;
    to->assignment_epoch = s->assignment_epoch;
    to->assignor_name = SLICE_LIT("simple");
    to->members = kframe_make(&c->frame, &kmsg_share_group_describe_response_member, s->members_n);
    const struct kmodern_member *m;
    TAILQ_FOREACH (m, &s->members, link) {
        struct share_group_describe_response_member *x = &to->members[to->members_n++];
        *x = (struct share_group_describe_response_member){
            .member_id = m->id.name,
            .rack_id = m->metadata.rack_id,
            .member_epoch = m->current.epoch,
            .client_id = m->metadata.client_id,
            .client_host = m->metadata.client_host,
            .subscribed_topic_names = kcatalog_list_names(m->subscription->names, &c->frame.mem),
            .subscribed_topic_names_n = m->subscription->names.n};
        x->assignment.topic_partitions = kmodern_partitions_encode(
            c, m->current.assigned, &kmsg_share_group_describe_response_topic_partition,
            &x->assignment.topic_partitions_n);
    }
}

static struct share_group_describe_response *response_of(struct kgroup_coord *c,
                                                         const struct kcoord_request *r,
                                                         int16_t error)
{
    const struct share_group_describe_request *q = r->msg;
    struct share_group_describe_response *a =
        kframe_make(&c->frame, &kmsg_share_group_describe_response, 1);
    a->groups = kframe_make(&c->frame, &kmsg_share_group_describe_response_group, q->group_ids_n);
    a->groups_n = q->group_ids_n;
    for (int32_t i = 0; i < a->groups_n; i++) {
        a->groups[i].group_id = q->group_ids[i];
        a->groups[i].error_code = error;
        a->groups[i].error_message = SLICE_NULL;
    }
    return a;
}

static void refuse(struct kgroup_coord *c, const struct kcoord_request *r, int16_t error)
{
    kframe_respond(&c->frame, r, response_of(c, r, error));
}

void kgroup_on_share_describe(struct kgroup_coord *c, const struct kcoord_request *r)
{
    const struct share_group_describe_request *q = r->msg;
    if (!kshare_is_on(c)) {
        refuse(c, r, KERR_UNSUPPORTED_VERSION);
        return;
    }
    struct share_group_describe_response *a = response_of(c, r, KERR_NONE);
    struct kgroup *shown = NULL;
    for (int32_t i = 0; i < a->groups_n; i++) {
        struct share_group_describe_response_group *to = &a->groups[i];
        to->error_code = kgroup_status(c, to->group_id, false);
        struct kgroup *g = to->error_code ? NULL : kgroup_find(c, to->group_id);
        if (g && g->type == KGROUP_SHARE && kwrites_have_room(g->part)) {
            describe(c, g, to);
            to->authorized_operations =
                q->include_authorized_operations ? KGROUP_OPERATIONS : to->authorized_operations;
            shown = g;
        } else if (g && g->type == KGROUP_SHARE) {
            to->error_code = KERR_COORDINATOR_LOAD_IN_PROGRESS; // clients retry
        } else if (!to->error_code) {
            to->error_code = KERR_GROUP_ID_NOT_FOUND;
            to->error_message = kgroup_not_found(c, to->group_id, KGROUP_SHARE);
        }
    }
    if (shown) {
        kwrites_respond(shown, r, a, refuse);
    } else {
        kframe_respond(&c->frame, r, a);
    }
}

// ---- share partitions

// Returns whether the topic has a partition that is ready.
static bool list_partitions(struct kframe *f, const struct kshare_topic *t, enum korigin origin,
                            struct describe_share_group_offsets_response_topic *to)
{
    to->topic_name = t->name;
    to->topic_id = t->id;
    to->partitions =
        kframe_make(f, &kmsg_describe_share_group_offsets_response_partition, t->marks_n);
    for (int32_t i = 0; i < t->marks_n; i++) {
        if (t->marks[i] == KSHARE_READY) {
            to->partitions[to->partitions_n].leader_epoch = korigin_as_epoch(origin);
            to->partitions[to->partitions_n++].partition_index = i;
        }
    }
    return to->partitions_n > 0;
}

// Like Kafka, it finds no partitions and no error for a group that does not exist.
void kgroup_on_list_share_partitions(struct kgroup_coord *c, const struct kcoord_request *r)
{
    const struct describe_share_group_offsets_request *q = r->msg;
    must(q->groups_n == 1);
    struct kframe *f = &c->frame;
    struct describe_share_group_offsets_response *a =
        kframe_make(f, &kmsg_describe_share_group_offsets_response, 1);
    struct describe_share_group_offsets_response_group *to = a->groups =
        kframe_make(f, &kmsg_describe_share_group_offsets_response_group, 1);
    a->groups_n = 1;
    to->group_id = q->groups->group_id;
    to->error_code = kgroup_status(c, to->group_id, true);
    const struct kgroup *g = to->error_code ? NULL : kgroup_find(c, to->group_id);
    const struct kshare_group *s = g && g->modern ? g->modern->share : NULL;
    to->topics = kframe_make(f, &kmsg_describe_share_group_offsets_response_topic,
                             s ? (int32_t)s->ids.n : 0);
    for (const struct kshare_topic *t = s ? TAILQ_FIRST(&s->topics) : NULL; t;
         t = TAILQ_NEXT(t, link)) {
        to->topics_n += kcatalog_get_id(&c->catalog, &t->id) &&
                        list_partitions(f, t, kshare_group_origin(g), &to->topics[to->topics_n]);
    }
    kframe_respond(f, r, a);
}
