// SPDX-License-Identifier: Apache-2.0
//
// ConsumerGroupDescribe. Kafka: ConsumerGroup.asDescribedGroup.
#include "broker/coordination/group/consumer/consumer.h"

enum { TYPE_CLASSIC = 0, TYPE_CONSUMER = 1 };

static struct consumer_group_describe_response_assignment assignment_of(struct kgroup_coord *c,
                                                                        struct kmodern_partitions s)
{
    struct consumer_group_describe_response_assignment to;
    to.topic_partitions = kmodern_partitions_encode(
        c, s, &kmsg_consumer_group_describe_response_topic_partition, &to.topic_partitions_n);
    return to;
}

static void describe(struct kgroup_coord *c, const struct kgroup *g,
                     struct consumer_group_describe_response_group *to)
{
    const struct kmodern *s = g->modern;
    to->group_state = slice_str(kmodern_state_name(g));
    to->group_epoch = s->epoch;
    to->assignment_epoch = s->assignment_epoch;
    to->assignor_name = slice_str(kgroup_assignor_name(kmodern_assignor(g)));
    to->members =
        kframe_make(&c->frame, &kmsg_consumer_group_describe_response_member, s->members_n);
    const struct kmodern_member *m;
    TAILQ_FOREACH (m, &s->members, link) {
        struct kmodern_metadata v = kmodern_metadata_of(m);
        to->members[to->members_n++] = (struct consumer_group_describe_response_member){
            .member_id = m->id.name,
            .instance_id = v.instance_id,
            .rack_id = v.rack_id,
            .member_epoch = m->current.epoch,
            .client_id = v.client_id,
            .client_host = v.client_host,
            .subscribed_topic_names = kcatalog_list_names(m->subscription->names, &c->frame.mem),
            .subscribed_topic_names_n = m->subscription->names.n,
            .subscribed_topic_regex = v.subscribed_topic_regex,
            .assignment = assignment_of(
                c, kmodern_partitions_join(c, m->current.assigned, m->current.revoking)),
            .target_assignment = assignment_of(c, m->target),
            .member_type = kmodern_is_classic(m) ? TYPE_CLASSIC : TYPE_CONSUMER};
    }
}

static struct consumer_group_describe_response *response_of(struct kgroup_coord *c,
                                                            const struct kcoord_request *r,
                                                            int16_t error)
{
    const struct consumer_group_describe_request *q = r->msg;
    struct consumer_group_describe_response *a =
        kframe_make(&c->frame, &kmsg_consumer_group_describe_response, 1);
    a->groups =
        kframe_make(&c->frame, &kmsg_consumer_group_describe_response_group, q->group_ids_n);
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

// The broker passes one group at a time (net/split.h), so the response waits for one partition.
void kgroup_on_consumer_describe(struct kgroup_coord *c, const struct kcoord_request *r)
{
    const struct consumer_group_describe_request *q = r->msg;
    struct kgroup_config config = kgroup_config(c, SLICE_LIT(""));
    if (!kconsumer_is_on(c, &config)) {
        refuse(c, r, KERR_UNSUPPORTED_VERSION); // admin clients go on with DescribeGroups
        return;
    }
    struct consumer_group_describe_response *a = response_of(c, r, KERR_NONE);
    struct kgroup *shown = NULL;
    for (struct consumer_group_describe_response_group *to = a->groups;
         to < a->groups + a->groups_n; to++) {
        struct kgroup *g;
        to->error_code =
            kmodern_find_shown(c, to->group_id, KGROUP_CONSUMER, &g, &to->error_message);
        if (g) {
            describe(c, g, to);
            to->authorized_operations =
                q->include_authorized_operations ? KGROUP_OPERATIONS : to->authorized_operations;
            shown = g;
        }
    }
    if (shown) {
        kwrites_respond(shown, r, a, refuse);
    } else {
        kframe_respond(&c->frame, r, a);
    }
}
