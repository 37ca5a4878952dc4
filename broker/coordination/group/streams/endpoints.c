// SPDX-License-Identifier: Apache-2.0
//
// The partitions of each member with an endpoint, by which applications route their interactive
// queries. Kafka: EndpointToPartitionsManager.
#include "broker/coordination/group/streams/streams.h"
#include "broker/limits.h"

#define listed_topic streams_group_heartbeat_response_topic_partition

// Warm-up tasks count as standbys.
static struct listed_topic *list_topics(const struct kgroup *g, struct kmodern_partitions s,
                                        bool is_active, int32_t *n)
{
    struct kframe *f = &g->coord->frame;
    int32_t *partitions = arena_alloc(&f->mem, ((size_t)s.n + 1) * sizeof(*partitions));
    struct buf all = {0};
    for (int32_t first = 0, end = 0; first < s.n; first = end) {
        for (; end < s.n && !memcmp(&s.of[end].topic, &s.of[first].topic, sizeof(struct kmsg_uuid));
             end++) {
            partitions[end] = s.of[end].index;
        }
        const struct ksubtopology *of = kstreams_subtopology_of(g, &s.of[first]);
        bool is_wanted = of && (kstreams_role_of(&s.of[first]) == KSTREAMS_ACTIVE) == is_active;
        for (int32_t i = 0; is_wanted && i < of->inputs.n; i++) {
            const struct ktopology_topic *input = of->inputs.of[i];
            struct listed_topic x = {input->name, partitions + first, end - first};
            while (x.partitions_n && x.partitions[x.partitions_n - 1] >= input->is->partitions) {
                x.partitions_n--; // the input is narrower than its subtopology
            }
            buf_put(&all, &x, x.partitions_n ? sizeof(x) : 0);
        }
    }
    *n = (int32_t)(all.n / sizeof(struct listed_topic));
    struct listed_topic *list =
        kframe_make(f, &kmsg_streams_group_heartbeat_response_topic_partition, *n);
    if (all.n) {
        memcpy(list, all.p, all.n);
    }
    buf_fini(&all);
    return list;
}

static bool has_endpoint(const struct kmodern_member *m)
{
    return m->streams && m->streams->has_endpoint;
}

void kstreams_list_endpoints(const struct kgroup *g, struct streams_group_heartbeat_response *to)
{
    int32_t n = 0;
    size_t partitions = 0;
    const struct kmodern_member *m;
    TAILQ_FOREACH (m, &g->modern->members, link) {
        n += has_endpoint(m);
        for (int32_t i = 0; has_endpoint(m) && i < m->current.assigned.n; i++) {
            const struct ksubtopology *of = kstreams_subtopology_of(g, &m->current.assigned.of[i]);
            partitions += of ? (size_t)of->inputs.n : 0;
        }
    }
    if (partitions > KLIMIT_ENDPOINT_PARTITIONS) {
        kgroup_log(g->coord, g, LOG_WARN, "its members are not told each other's partitions (%s)",
                   KLIMIT_NAME(ENDPOINT_PARTITIONS));
        n = 0;
    }
    struct streams_group_heartbeat_response_endpoint *x = to->partitions_by_user_endpoint =
        kframe_make(&g->coord->frame, &kmsg_streams_group_heartbeat_response_endpoint, n);
    to->partitions_by_user_endpoint_n = n;
    TAILQ_FOREACH (m, &g->modern->members, link) {
        if (n && has_endpoint(m)) {
            x->user_endpoint = *kstreams_metadata_of(g->coord, m)->user_endpoint;
            x->active_partitions =
                list_topics(g, m->current.assigned, true, &x->active_partitions_n);
            x->standby_partitions =
                list_topics(g, m->current.assigned, false, &x->standby_partitions_n);
            x++;
        }
    }
}
