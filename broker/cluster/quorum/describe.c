// SPDX-License-Identifier: Apache-2.0
//
// Describes the quorum in Kafka's terms. An offset is a zxid. A learner counts as heard from while
// it is connected, because the leader drops one that is silent for the quorum's timeout.
#include "broker/cluster/quorum/parts.h"
#include "tree/tree.h"

static int64_t committed_of(const struct kquorum *q)
{
    return tree_zxid(node_tree(q->member.node));
}

// ---- progress

static struct quorum_replica *find_progress(struct kprogress *p, int64_t id)
{
    for (struct quorum_replica *r = p->v; r < p->v + p->n; r++) {
        if (r->node_id == id) {
            return r;
        }
    }
    return NULL;
}

// A learner that has acknowledged nothing yet has got all transactions when it was synchronised.
void kprogress_update(struct kquorum *q)
{
    struct kprogress *p = &q->progress;
    int64_t committed = committed_of(q), now_ms = q->env->wall.ms;
    if (p->epoch != q->member.view.epoch) {
        p->epoch = q->member.view.epoch;
        p->n = 0;
    }
    for (size_t i = 0; i < node_learners(q->member.node); i++) {
        struct node_learner l = node_learner(q->member.node, i);
        struct quorum_replica *r = find_progress(p, l.sid);
        if (!r && p->n == KNODES_MAX) {
            continue;
        }
        if (!r) {
            r = &p->v[p->n++];
            *r = (struct quorum_replica){.node_id = (int32_t)l.sid, .caught_up_ms = -1};
        }
        r->offset = !l.is_live ? -1 : l.acked ? l.acked : committed;
        r->heard_ms = now_ms;
        r->caught_up_ms = r->offset >= committed ? now_ms : r->caught_up_ms;
    }
}

int64_t kprogress_log_end(const struct kquorum *q)
{
    int64_t end = committed_of(q);
    for (size_t i = 0; i < q->progress.n; i++) {
        end = q->progress.v[i].offset > end ? q->progress.v[i].offset : end;
    }
    return end;
}

// ---- answers

// Returns the voters, this node, and the controllers that follow it.
static const int32_t *controllers_of(const struct kquorum *q, struct arena *mem, size_t *n)
{
    const struct kmember *m = &q->member;
    size_t learners = m->view.leading ? node_learners(m->node) : 0;
    int32_t *ids = arena_alloc(mem, (m->voters.n + learners + 1) * sizeof(*ids));
    memcpy(ids, m->voters.ids, m->voters.n * sizeof(*ids));
    *n = m->voters.n;
    for (size_t i = 0; i <= learners; i++) {
        int64_t id = i < learners ? node_learner(m->node, i).sid : q->id;
        if (id >= 0 && id <= INT32_MAX && !kcluster_ids_have(ids, (int32_t)*n, (int32_t)id)) {
            ids[(*n)++] = (int32_t)id;
        }
    }
    return ids;
}

static void put_endpoints(struct kquorum *q, const int32_t *ids, size_t n, struct quorum_answer *a,
                          struct arena *mem)
{
    a->endpoints = arena_alloc(mem, n * sizeof(*a->endpoints));
    for (size_t i = 0; i < n; i++) {
        const struct knode *node = knodes_find(&q->nodes, ids[i]);
        if (node && node->port) {
            a->endpoints[a->endpoints_n++] =
                (struct quorum_endpoint){ids[i], slice_str(q->meta.set->listeners[0].name),
                                         slice_str(node->host), node->port, SLICE_NULL};
        }
    }
}

bool kdescribe_controllers(struct kinquiry *i, struct quorum_answer *a, struct arena *mem)
{
    size_t n;
    const int32_t *ids = controllers_of(i->q, mem, &n);
    put_endpoints(i->q, ids, n, a, mem);
    return true;
}

static struct quorum_replica up_to_date(const struct kquorum *q, int32_t id)
{
    return (struct quorum_replica){.node_id = id,
                                   .offset = kprogress_log_end(q),
                                   .heard_ms = q->env->wall.ms,
                                   .caught_up_ms = q->env->wall.ms};
}

static struct quorum_replica describe_controller(struct kquorum *q, int32_t id)
{
    const struct quorum_replica *seen = find_progress(&q->progress, id);
    const struct knode *node = knodes_find(&q->nodes, id);
    struct quorum_replica r = {.node_id = id, .offset = -1, .heard_ms = -1, .caught_up_ms = -1};
    r = id == q->id ? up_to_date(q, id) : seen ? *seen : r;
    r.is_voter = kvoters_have(&q->member.voters, id);
    r.is_broker = id == q->id ? q->set->is_broker : node && node->file.roles & KCOMMON_BROKER;
    r.directory_id = node ? node->directory_id : r.directory_id;
    return r;
}

// Kafka lists brokers as observers. They keep no copy of the log here, so they have no lag.
bool kdescribe_replicas(struct kinquiry *i, struct quorum_answer *a, struct arena *mem)
{
    struct kquorum *q = i->q;
    size_t n, brokers_n;
    const int32_t *ids = controllers_of(q, mem, &n);
    const int32_t *brokers = ktree_running_brokers(q, mem, &brokers_n);
    a->epoch = (int32_t)q->member.view.epoch;
    a->committed = committed_of(q);
    a->replicas = arena_alloc(mem, (n + brokers_n) * sizeof(*a->replicas));
    for (size_t k = 0; k < n; k++) {
        a->replicas[a->replicas_n++] = describe_controller(q, ids[k]);
    }
    for (size_t k = 0; k < brokers_n; k++) {
        if (!kcluster_ids_have(ids, (int32_t)n, brokers[k])) {
            a->replicas[a->replicas_n++] = up_to_date(q, brokers[k]);
        }
    }
    put_endpoints(q, q->member.voters.ids, q->member.voters.n, a, mem);
    return true;
}
