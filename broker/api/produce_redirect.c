// SPDX-License-Identifier: Apache-2.0
#include "broker/api/produce_redirect.h"
#include "broker/api/handlers.h"
#include "broker/metadata/brokers.h"

static void add_endpoint(struct khandlers *h, struct krequest *r, struct produce_response *out,
                         int32_t id)
{
    for (int32_t i = 0; i < out->node_endpoints_n; i++) {
        if (out->node_endpoints[i].node_id == id) {
            return;
        }
    }
    const struct kcluster_broker *leader = kbrokers_find(h->meta, id);
    const struct kcluster_endpoint *e = leader ? krequest_endpoint(r, leader) : NULL;
    if (!e) {
        return;
    }
    if (!out->node_endpoints_n) {
        out->node_endpoints =
            krequest_make(r, &kmsg_produce_response_node_endpoint, h->meta->brokers->brokers_n);
    }
    out->node_endpoints[out->node_endpoints_n++] =
        (struct produce_response_node_endpoint){id, e->host, e->port, leader->rack};
}

void kredirect_producer(struct khandlers *h, struct krequest *r, struct produce_response *out)
{
    for (int32_t i = 0; i < out->responses_n; i++) {
        const struct ktopic *t = ktopics_get(&h->meta->topics, out->responses[i].name);
        for (int32_t k = 0; t && k < out->responses[i].partition_responses_n; k++) {
            struct produce_response_partition *p = &out->responses[i].partition_responses[k];
            if (p->error_code == KERR_NOT_LEADER_OR_FOLLOWER && p->index < t->image->partitions_n) {
                const struct kcluster_partition *state = &t->image->partitions[p->index];
                p->current_leader =
                    (struct produce_response_current_leader){state->leader, state->leader_epoch};
                add_endpoint(h, r, out, state->leader);
            }
        }
    }
}
