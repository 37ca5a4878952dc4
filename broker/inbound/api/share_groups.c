// SPDX-License-Identifier: Apache-2.0
//
// The ACLs of ShareGroupHeartbeat and ShareGroupDescribe. Beside its rights on the group, a client
// needs DESCRIBE on the topics that it subscribes to, or that a description shows.
#include "broker/inbound/api/groups.h"

void kserve_share_group_heartbeat(struct khandlers *h, struct krequest *r)
{
    const struct share_group_heartbeat_request *q = r->msg;
    for (int32_t i = 0; i < q->subscribed_topic_names_n; i++) {
        if (!krequest_authorize(r, KACL_TOPIC, q->subscribed_topic_names[i], KACL_DESCRIBE)) {
            struct share_group_heartbeat_response *out =
                krequest_make(r, &kmsg_share_group_heartbeat_response, 1);
            out->error_code = KERR_TOPIC_AUTHORIZATION_FAILED;
            krequest_respond(r, out);
            return;
        }
    }
    kgroup_request_serve(h, r, NULL);
}

static bool may_see(struct krequest *r, const struct share_group_describe_response_group *g)
{
    bool may = true;
    for (int32_t i = 0; may && i < g->members_n; i++) {
        const struct share_group_describe_response_assignment *a = &g->members[i].assignment;
        for (int32_t k = 0; may && k < a->topic_partitions_n; k++) {
            may = krequest_may(r, KACL_TOPIC, a->topic_partitions[k].topic_name, KACL_DESCRIBE);
        }
    }
    return may;
}

void kfilter_share_group_describe(struct krequest *r, void *response)
{
    struct share_group_describe_response *out = response;
    for (int32_t i = 0; i < out->groups_n; i++) {
        struct share_group_describe_response_group *g = &out->groups[i];
        if (!may_see(r, g)) {
            struct slice id = g->group_id;
            kmsg_init(&kmsg_share_group_describe_response_group, g);
            g->group_id = id;
            g->error_code = KERR_TOPIC_AUTHORIZATION_FAILED;
            g->error_message = SLICE_LIT("The group uses a topic that you may not describe.");
        } else if (g->authorized_operations > 0) {
            g->authorized_operations =
                krequest_operations(r, KACL_GROUP, g->group_id, g->authorized_operations);
        }
    }
}
