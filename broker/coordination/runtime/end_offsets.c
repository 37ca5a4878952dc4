// SPDX-License-Identifier: Apache-2.0
#include "broker/coordination/runtime/end_offsets.h"

#include <stdlib.h>

#include "broker/coordination/runtime/coordinators.h"
#include "broker/outbound/peer/pool.h"
#include "broker/replication/replica/manager.h"

enum { VERSION = 1 }; // of ListOffsets

// A request, which has one topic for each partition.
struct question {
    struct kpeers_call call; // first
    struct kend_offset **parts;
    int32_t n;
};

static int compare_parts(const void *a, const void *b)
{
    const struct kend_offset *x = *(struct kend_offset *const *)a;
    const struct kend_offset *y = *(struct kend_offset *const *)b;
    int order = x->leader != y->leader ? x->leader - y->leader : kname_compare(x->topic, y->topic);
    return order ? order : (x->partition > y->partition) - (x->partition < y->partition);
}

// Kafka does not keep the order of the request. It refuses a repeated partition, so several parts
// may share one answer.
static void take_offset(const struct question *q, struct slice topic,
                        const struct list_offsets_response_partition *from)
{
    struct kend_offset wanted = {
        .topic = topic, .partition = from->partition_index, .leader = q->parts[0]->leader};
    struct kend_offset *key = &wanted, **end = q->parts + q->n;
    struct kend_offset **p = (struct kend_offset **)bsearch(
        (void *)&key, (void *)q->parts, (size_t)q->n, sizeof(struct kend_offset *), compare_parts);
    while (p && p > q->parts && !compare_parts((void *)&key, (void *)(p - 1))) {
        p--;
    }
    for (; p && p < end && !from->error_code && !compare_parts((void *)&key, (void *)p); p++) {
        (*p)->end = from->offset;
    }
}

static void on_response(struct kpeers_call *call, const void *response)
{
    const struct question *q = (struct question *)call;
    const struct list_offsets_response *a = response;
    for (int32_t i = 0; a && i < a->topics_n; i++) {
        for (int32_t k = 0; k < a->topics[i].partitions_n; k++) {
            take_offset(q, a->topics[i].name, &a->topics[i].partitions[k]);
        }
    }
    struct kend_offsets *op = call->owner;
    if (--op->requests == 0) {
        op->done(op);
    }
}

// It asks as a replica, so that this broker needs no ACLs on the topics.
static void ask(struct kcoordinators *rt, struct question *q)
{
    struct arena mem = {0};
    struct list_offsets_request msg = {
        .replica_id = rt->meta->self.id,
    };
    msg.topics = kmsg_make(&mem, &kmsg_list_offsets_request_topic, q->n);
    struct list_offsets_request_partition *p =
        kmsg_make(&mem, &kmsg_list_offsets_request_partition, q->n);
    for (int32_t i = 0; i < q->n; i++) {
        if (i && !compare_parts((void *)&q->parts[i - 1], (void *)&q->parts[i])) {
            continue;
        }
        p[i].partition_index = q->parts[i]->partition;
        p[i].timestamp = PLOG_LATEST;
        msg.topics[msg.topics_n++] =
            (struct list_offsets_request_topic){q->parts[i]->topic, &p[i], 1};
    }
    kpeers_request(rt->peers, q->parts[0]->leader, KAPI_list_offsets, VERSION, &msg, &q->call);
    arena_fini(&mem);
}

// Returns whether another broker has to be asked.
static bool look_here(struct kcoordinators *rt, struct kend_offset *p)
{
    int16_t error;
    const struct kreplica *own = kreplica_find(rt->replicas, p->topic, p->partition, -1, &error);
    const struct ktopic *t = ktopics_get(&rt->meta->topics, p->topic);
    bool exists = t && p->partition >= 0 && p->partition < t->image->partitions_n;
    p->end = own ? own->core.log.end : -1;
    p->leader = exists ? t->image->partitions[p->partition].leader : -1;
    return p->leader >= 0 && p->leader != rt->meta->self.id;
}

bool kend_offsets_begin(struct kcoordinators *rt, struct kend_offsets *op, struct arena *mem)
{
    struct kend_offset **remote =
        arena_alloc(mem, (size_t)op->parts_n * sizeof(struct kend_offset *));
    int32_t n = 0;
    for (int32_t i = 0; i < op->parts_n; i++) {
        if (look_here(rt, &op->parts[i])) {
            remote[n++] = &op->parts[i];
        }
    }
    qsort((void *)remote, (size_t)n, sizeof(struct kend_offset *), compare_parts);
    op->requests = 0;
    for (int32_t first = 0, i = 1; i <= n; i++) {
        if (i == n || remote[i]->leader != remote[first]->leader ||
            i - first == KPEERS_PARTITIONS_MAX) {
            struct question *q = arena_alloc(mem, sizeof(*q));
            *q = (struct question){{.use = KPEERS_END_OFFSETS, .done = on_response, .owner = op},
                                   remote + first,
                                   i - first};
            ask(rt, q);
            op->requests++;
            first = i;
        }
    }
    return op->requests > 0;
}
