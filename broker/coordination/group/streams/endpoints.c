// SPDX-License-Identifier: Apache-2.0
//
// The partitions of each endpoint, by which applications route their interactive queries. Kafka:
// EndpointToPartitionsManager.
#include <stdlib.h>

#include "broker/coordination/group/streams/streams.h"
#include "broker/limits.h"

#define listed_topic streams_group_heartbeat_response_topic_partition

// Whether they have the same role and subtopology.
static bool is_same_list(const struct kmodern_partition *a, const struct kmodern_partition *b)
{
    return memcmp(&a->topic, &b->topic, sizeof(a->topic)) == 0;
}

// Warm-up tasks count as standbys.
static struct listed_topic *list_topics(const struct kgroup *g, struct kmodern_partitions s,
                                        bool is_active, int32_t *n)
{
    struct kframe *f = &g->coord->frame;
    int32_t *partitions = arena_alloc(&f->mem, ((size_t)s.n + 1) * sizeof(*partitions));
    struct buf all = {0};
    for (int32_t first = 0, end = 0; first < s.n; first = end) {
        for (; end < s.n && is_same_list(&s.of[first], &s.of[end]); end++) {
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

// The members with one endpoint, which are the threads of an instance.
struct host {
    struct streams_endpoint endpoint;
    struct kmodern_partitions tasks;
};

static int compare_hosts(const void *a, const void *b)
{
    const struct streams_endpoint *x = &((const struct host *)a)->endpoint;
    const struct streams_endpoint *y = &((const struct host *)b)->endpoint;
    int order = kname_compare(x->host, y->host);
    return order ? order : x->port - y->port;
}

static struct host merge(struct kgroup_coord *c, const struct host *first, const struct host *end)
{
    int32_t n = 0;
    for (const struct host *x = first; x < end; x++) {
        n += x->tasks.n;
    }
    struct host to = {first->endpoint, kmodern_partitions_make(c, n)};
    for (const struct host *x = first; x < end; x++) {
        for (int32_t i = 0; i < x->tasks.n; i++) {
            to.tasks.of[to.tasks.n++] = x->tasks.of[i];
        }
    }
    kmodern_partitions_sort(&to.tasks);
    return to;
}

// Kafka has an entry for each thread, of which some clients keep only the last (KAFKA-20782).
static struct host *find_hosts(const struct kgroup *g, int32_t *n)
{
    struct host *all =
        arena_alloc(&g->coord->frame.mem, ((size_t)g->modern->members_n + 1) * sizeof(*all));
    struct host *end = all;
    const struct kmodern_member *m;
    TAILQ_FOREACH (m, &g->modern->members, link) {
        if (m->streams && m->streams->endpoint.host.p) {
            *end++ = (struct host){m->streams->endpoint, m->current.assigned};
        }
    }
    qsort(all, (size_t)(end - all), sizeof(*all), compare_hosts);
    *n = 0;
    for (const struct host *first = all, *next = all; first < end; first = next) {
        while (next < end && compare_hosts(first, next) == 0) {
            next++;
        }
        all[(*n)++] = merge(g->coord, first, next);
    }
    return all;
}

// A subtopology can have thousands of inputs, and each host repeats their names.
static bool fit(const struct kgroup *g, const struct host *hosts, int32_t n)
{
    size_t bytes = 0;
    for (const struct host *x = hosts; x < hosts + n && bytes <= KLIMIT_ENDPOINT_BYTES; x++) {
        bytes += x->endpoint.host.n;
        for (int32_t i = 0; i < x->tasks.n && bytes <= KLIMIT_ENDPOINT_BYTES; i++) {
            const struct ksubtopology *of = kstreams_subtopology_of(g, &x->tasks.of[i]);
            bool is_first = !i || !is_same_list(&x->tasks.of[i - 1], &x->tasks.of[i]);
            bytes += of ? (size_t)of->inputs.n * sizeof(int32_t) : 0;
            for (int32_t k = 0; is_first && of && k < of->inputs.n; k++) {
                bytes += sizeof(struct listed_topic) + of->inputs.of[k]->name.n;
            }
        }
    }
    return bytes <= KLIMIT_ENDPOINT_BYTES;
}

void kstreams_list_endpoints(const struct kgroup *g, struct streams_group_heartbeat_response *to)
{
    struct kframe *f = &g->coord->frame;
    int32_t n;
    const struct host *hosts = find_hosts(g, &n);
    if (!fit(g, hosts, n)) {
        kgroup_log(g->coord, g, LOG_WARN, "its members are not told each other's partitions (%s)",
                   KLIMIT_NAME(ENDPOINT_BYTES));
        n = 0;
    }
    struct streams_group_heartbeat_response_endpoint *x = to->partitions_by_user_endpoint =
        kframe_make(f, &kmsg_streams_group_heartbeat_response_endpoint, n);
    to->partitions_by_user_endpoint_n = n;
    for (const struct host *from = hosts; from < hosts + n; from++, x++) {
        x->user_endpoint.host = arena_copy(&f->mem, from->endpoint.host);
        x->user_endpoint.port = from->endpoint.port;
        x->active_partitions = list_topics(g, from->tasks, true, &x->active_partitions_n);
        x->standby_partitions = list_topics(g, from->tasks, false, &x->standby_partitions_n);
    }
}
