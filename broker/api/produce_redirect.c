// SPDX-License-Identifier: Apache-2.0
#include "broker/api/produce_redirect.h"
#include "broker/api/handlers.h"
#include "broker/metadata/brokers.h"
#include "broker/metadata/metadata.h"

static void add_endpoint(struct khandlers *h, struct krequest *r, struct produce_response *a,
                         int32_t id)
{
    for (int32_t i = 0; i < a->node_endpoints_n; i++) {
        if (a->node_endpoints[i].node_id == id) {
            return;
        }
    }
    const struct kcluster_broker *leader = kbrokers_find(h->meta, id);
    const struct kcluster_endpoint *e = leader ? kbroker_endpoint(h, r, leader) : NULL;
    if (!e) {
        return;
    }
    if (!a->node_endpoints_n) {
        a->node_endpoints =
            krequest_make(r, &kmsg_produce_response_node_endpoint, h->meta->brokers->brokers_n);
    }
    a->node_endpoints[a->node_endpoints_n++] =
        (struct produce_response_node_endpoint){id, e->host, e->port, leader->rack};
}

void kredirect_producer(struct khandlers *h, struct krequest *r, struct produce_response *a)
{
    for (int32_t i = 0; i < a->responses_n; i++) {
        const struct ktopic *t = ktopics_get(&h->meta->topics, a->responses[i].name);
        for (int32_t k = 0; t && k < a->responses[i].partition_responses_n; k++) {
            struct produce_response_partition *p = &a->responses[i].partition_responses[k];
            if (p->error_code == KERR_NOT_LEADER_OR_FOLLOWER && p->index < t->image->partitions_n) {
                const struct kcluster_partition *is = &t->image->partitions[p->index];
                p->current_leader =
                    (struct produce_response_current_leader){is->leader, is->leader_epoch};
                add_endpoint(h, r, a, is->leader);
            }
        }
    }
}
