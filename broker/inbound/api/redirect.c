// SPDX-License-Identifier: Apache-2.0
#include "broker/inbound/api/redirect.h"
#include "broker/inbound/api/handlers.h"
#include "broker/inbound/net/conn.h"
#include "broker/metadata/brokers.h"
#include "broker/replication/follower/fetcher.h"
#include "broker/replication/replica/manager.h"

enum { FETCH_VERSION_PREFERRED = 11, FETCH_VERSION_BY_ID = 13, FETCH_VERSION_ENDPOINTS = 16 };
enum {
    REFRESH_MS = 1000, // a consumer has that long to find the leader in the metadata
    RETURN_MS = 3000   // one that has not come back by then has found it
};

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

// ---- consumers that stay at a former leader
//
// If librdkafka learns of a new leader, the old one and the new one again in quick succession, it
// can stay with the old one. It takes that broker for a preferred replica, so no metadata move it
// away. A follower of Kafka serves such a consumer. Ours refuses it, and so must send it on:
// librdkafka obeys a preferred replica even beside an error. It then skips the refresh of its
// metadata, so only a consumer that has had time for one gets that field.

// Returns the replica of a partition that was refused, if it is connected to its leader. Without a
// connection this broker's metadata may be the old ones, and librdkafka 2.0 would wait five minutes
// for a preferred replica that is down.
static const struct kreplica *find_follower(const struct krequest *r,
                                            const struct fetch_response_topic *of,
                                            const struct fetch_response_partition *p)
{
    if (p->error_code != KERR_NOT_LEADER_OR_FOLLOWER) {
        return NULL;
    }
    const struct ktopics *all = &r->handlers->meta->topics;
    const struct ktopic *t = r->head.version >= FETCH_VERSION_BY_ID
                                 ? ktopics_get_id(all, &of->topic_id)
                                 : ktopics_get(all, of->topic);
    int16_t error;
    const struct kreplica *replica = kreplica_find_open(t, p->partition_index, &error);
    return replica && kfetchers_reach_leader(replica) ? replica : NULL;
}

// Notes a refusal, and returns whether it repeats one of at least REFRESH_MS ago. A connection
// remembers one partition at a time.
static bool repeats(struct krequest *r, const struct kreplica *p)
{
    struct kconn_misdirected *m = &r->conn->misdirected;
    struct mono now = r->handlers->env->now;
    int64_t age_ms = mono_diff_ms(now, m->since);
    if (m->since.ns && m->topic == p->topic->name.hash && m->index == p->index &&
        m->leader_epoch == p->core.epoch) {
        return age_ms >= REFRESH_MS;
    }
    if (!m->since.ns || age_ms >= RETURN_MS) {
        *m = (struct kconn_misdirected){p->topic->name.hash, p->index, p->core.epoch, now};
    }
    return false;
}

static bool is_stuck(struct krequest *r, const struct fetch_response *out)
{
    for (int32_t i = 0; i < out->responses_n; i++) {
        const struct fetch_response_topic *of = &out->responses[i];
        for (int32_t k = 0; k < of->partitions_n; k++) {
            const struct kreplica *p = find_follower(r, of, &of->partitions[k]);
            if (p && repeats(r, p)) {
                return true;
            }
        }
    }
    return false;
}

static void prefer_leaders(struct krequest *r, struct fetch_response *out)
{
    for (int32_t i = 0; i < out->responses_n; i++) {
        const struct fetch_response_topic *of = &out->responses[i];
        for (int32_t k = 0; k < of->partitions_n; k++) {
            const struct kreplica *p = find_follower(r, of, &of->partitions[k]);
            if (p) {
                of->partitions[k].preferred_read_replica = p->core.leader;
            }
        }
    }
    r->conn->misdirected = (struct kconn_misdirected){0};
}

// ---- responses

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
    if (r->head.version < FETCH_VERSION_PREFERRED || !r->conn) {
        return;
    }
    if (!krequest_is_follower_fetch(r) && is_stuck(r, out)) {
        prefer_leaders(r, out);
    }
    if (r->head.version < FETCH_VERSION_ENDPOINTS) {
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
