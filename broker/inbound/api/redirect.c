// SPDX-License-Identifier: Apache-2.0
#include "broker/inbound/api/redirect.h"
#include "broker/inbound/api/handlers.h"
#include "broker/metadata/brokers.h"

enum { FETCH_VERSION_ENDPOINTS = 16 };

// The leaders that a response names, each one once.
struct leaders {
    const struct kcluster_broker **all;
    int32_t n;
};

// Returns the partition's state and notes its leader, or NULL if the client needs no other leader.
static const struct kcluster_partition *look_up(struct krequest *r, const struct ktopic *t,
                                                int32_t index, int16_t error, struct leaders *to)
{
    if ((error != KERR_NOT_LEADER_OR_FOLLOWER && error != KERR_FENCED_LEADER_EPOCH) || !t ||
        index < 0 || index >= t->image->partitions_n) {
        return NULL;
    }
    const struct kmetadata *meta = r->handlers->meta;
    const struct kcluster_partition *state = &t->image->partitions[index];
    const struct kcluster_broker *leader = kbrokers_find(meta, state->leader);
    bool is_new = leader && krequest_endpoint(r, leader);
    for (int32_t i = 0; is_new && i < to->n; i++) {
        is_new = to->all[i] != leader;
    }
    if (is_new && !to->all) {
        to->all = arena_alloc(&r->mem, (size_t)meta->brokers->brokers_n * sizeof(*to->all));
    }
    if (is_new) {
        to->all[to->n++] = leader;
    }
    return state;
}

static struct fetch_response_node_endpoint *endpoints_of(struct krequest *r,
                                                         const struct leaders *l)
{
    struct fetch_response_node_endpoint *to =
        l->n ? krequest_make(r, &kmsg_fetch_response_node_endpoint, l->n) : NULL;
    for (int32_t i = 0; i < l->n; i++) {
        const struct kcluster_endpoint *e = krequest_endpoint(r, l->all[i]);
        to[i] =
            (struct fetch_response_node_endpoint){l->all[i]->id, e->host, e->port, l->all[i]->rack};
    }
    return to;
}

void kredirect_producer(struct khandlers *h, struct krequest *r, struct produce_response *out)
{
    struct leaders leaders = {0};
    for (int32_t i = 0; i < out->responses_n; i++) {
        const struct ktopic *t = ktopics_get(&h->meta->topics, out->responses[i].name);
        for (int32_t k = 0; k < out->responses[i].partition_responses_n; k++) {
            struct produce_response_partition *p = &out->responses[i].partition_responses[k];
            const struct kcluster_partition *is = look_up(r, t, p->index, p->error_code, &leaders);
            if (is) {
                p->current_leader =
                    (struct produce_response_current_leader){is->leader, is->leader_epoch};
            }
        }
    }
    out->node_endpoints = endpoints_of(r, &leaders);
    out->node_endpoints_n = leaders.n;
}

void kredirect_consumer(struct khandlers *h, struct krequest *r, struct fetch_response *out)
{
    if (r->head.version < FETCH_VERSION_ENDPOINTS || !r->conn) {
        return;
    }
    struct leaders leaders = {0};
    for (struct fetch_response_topic *of = out->responses;
         of && of < out->responses + out->responses_n; of++) {
        for (int32_t k = 0; k < of->partitions_n; k++) {
            struct fetch_response_partition *p = &of->partitions[k];
            const struct ktopic *t =
                p->error_code ? ktopics_get_id(&h->meta->topics, &of->topic_id) : NULL;
            const struct kcluster_partition *is =
                look_up(r, t, p->partition_index, p->error_code, &leaders);
            if (is) {
                p->current_leader =
                    (struct fetch_response_current_leader){is->leader, is->leader_epoch};
            }
        }
    }
    out->node_endpoints = endpoints_of(r, &leaders);
    out->node_endpoints_n = leaders.n;
}

void kredirect_sharer(struct khandlers *h, struct krequest *r, struct share_fetch_response *out)
{
    struct leaders leaders = {0};
    for (int32_t i = 0; i < out->responses_n; i++) {
        struct share_fetch_response_topic *of = &out->responses[i];
        for (int32_t k = 0; k < of->partitions_n; k++) {
            struct share_fetch_response_partition *p = &of->partitions[k];
            int16_t error = p->error_code ? p->error_code : p->acknowledge_error_code;
            const struct ktopic *t = error ? ktopics_get_id(&h->meta->topics, &of->topic_id) : NULL;
            const struct kcluster_partition *is =
                look_up(r, t, p->partition_index, error, &leaders);
            if (is) {
                p->current_leader =
                    (struct share_fetch_response_current_leader){is->leader, is->leader_epoch};
            }
        }
    }
    out->node_endpoints = endpoints_of(r, &leaders);
    out->node_endpoints_n = leaders.n;
}
