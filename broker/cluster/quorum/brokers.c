// SPDX-License-Identifier: Apache-2.0
//
// The controllers' answers about the members of the cluster, which broker/cluster/zk/members.c
// keeps.
#include "base/slice_text.h"
#include "broker/base/generation.h"
#include "broker/cluster/quorum/parts.h"
#include "broker/cluster/znodes/znodes.h"
#include "broker/storage/files/checkpoint.h"
#include "tree/tree.h"
#include "wire/jute.h"
#include "wire/ops.h"

static const char *members_path(const struct kquorum *q, struct arena *mem)
{
    return arena_fmt(mem, "%s%s", ktree_root(q, mem), KZ_MEMBERS);
}

static const char *running_path(const struct kquorum *q, struct arena *mem)
{
    return arena_fmt(mem, "%s%s", ktree_root(q, mem), KZ_BROKER_IDS);
}

// Null: the broker has no session.
static struct slice registration_of(const struct kquorum *q, int32_t id, struct arena *mem)
{
    return ktree_data(q, arena_fmt(mem, "%s/%d", running_path(q, mem), id));
}

static const int32_t *ids_below(const struct kquorum *q, const char *path, struct arena *mem,
                                size_t *n)
{
    const struct tree *t = node_tree(q->member.node);
    uint32_t parent = tree_find(t, slice_str(path));
    *n = 0;
    if (!parent) {
        return NULL;
    }
    int32_t *ids = arena_alloc(mem, (tree_descendants(t, parent) + 1) * sizeof(*ids));
    for (uint32_t at = tree_first_child(t, parent); at; at = tree_next_sibling(t, at)) {
        int64_t id;
        if (plog_number(tree_node_name(t, at), &id) && id <= INT32_MAX) {
            ids[(*n)++] = (int32_t)id;
        }
    }
    return ids;
}

const int32_t *ktree_running_brokers(const struct kquorum *q, struct arena *mem, size_t *n)
{
    return ids_below(q, running_path(q, mem), mem, n);
}

// Only brokers of earlier releases ask for this.
bool ktree_describe_brokers(struct kinquiry *i, struct quorum_answer *a, struct arena *mem)
{
    size_t n, endpoints_n = 0;
    const char *members = members_path(i->q, mem);
    const int32_t *ids = ids_below(i->q, members, mem, &n);
    struct kcluster_broker *all = arena_zalloc(mem, (n + 1) * sizeof(*all));
    for (size_t k = 0; k < n; k++) {
        struct slice data = ktree_data(i->q, arena_fmt(mem, "%s/%d", members, ids[k]));
        all[k].endpoints_n = kznode_get_broker(data, mem, &all[k]) ? all[k].endpoints_n : 0;
        endpoints_n += (size_t)all[k].endpoints_n;
    }
    a->endpoints = arena_alloc(mem, (endpoints_n + 1) * sizeof(*a->endpoints));
    for (size_t k = 0; k < n; k++) {
        for (int32_t x = 0; x < all[k].endpoints_n; x++) {
            const struct kcluster_endpoint *e = &all[k].endpoints[x];
            a->endpoints[a->endpoints_n++] =
                (struct quorum_endpoint){ids[k], e->listener, e->host, e->port, all[k].rack};
        }
    }
    return true;
}

static void propose_removal(struct kquorum *q, const char *path)
{
    struct buf body = {0};
    jute_put_record(&body, &record_delete_request, &(struct delete_request){slice_str(path), -1});
    node_submit(q->member.node, OP_DELETE, buf_slice(&body));
    buf_fini(&body);
}

static const char *path_below(const struct kquorum *q, const char *parent, int32_t id,
                              struct arena *mem)
{
    return arena_fmt(mem, "%s%s/%d", ktree_root(q, mem), parent, id);
}

// All zero if there is no such znode.
static struct node_stat stat_of(const struct kquorum *q, const char *path)
{
    const struct tree *t = node_tree(q->member.node);
    uint32_t node = tree_find(t, slice_str(path));
    struct node_stat stat = {0};
    if (node) {
        tree_node_stat(t, node, &stat);
    }
    return stat;
}

static void propose_fence(struct kquorum *q, int32_t id, struct arena *mem)
{
    size_t n;
    const int32_t *members = ids_below(q, members_path(q, mem), mem, &n);
    const char *path = path_below(q, KZ_GENERATIONS, id, mem);
    int64_t started_zxid = stat_of(q, path).mzxid;
    int64_t stamped_zxid = stat_of(q, path_below(q, KZ_STAMPS, id, mem)).mzxid;
    bool has_successor = false;
    for (size_t i = 0; i < n; i++) {
        int64_t joined_zxid = stat_of(q, path_below(q, KZ_GENERATIONS, members[i], mem)).czxid;
        has_successor |= kgeneration_has_joined_since(joined_zxid, started_zxid, stamped_zxid);
    }
    if (has_successor) {
        int64_t next = kgeneration_retire(slice_number_or(ktree_data(q, path), INT64_MAX / 2, 0));
        ktree_write(q, path, slice_str(arena_fmt(mem, "%lld", (long long)next)));
    }
}

// Kafka also unregisters a broker that runs, which then serves no more. Here that is refused.
bool ktree_unregister_broker(struct kinquiry *i, struct quorum_answer *a, struct arena *mem)
{
    int32_t id = i->question->node_id;
    const char *copy = arena_fmt(mem, "%s/%d", members_path(i->q, mem), id);
    if (registration_of(i->q, id, mem).p) {
        kanswer_set_error(a, KERR_INVALID_REQUEST,
                          arena_fmt(mem,
                                    "broker %d is not fenced; stop it, and wait for "
                                    "broker.session.timeout.ms",
                                    id));
        return true;
    }
    if (!ktree_data(i->q, copy).p) { // earlier releases kept their copies outside of the root
        copy = arena_fmt(mem, "%s/%d", KZ_MEMBERS, id);
    }
    if (!ktree_data(i->q, copy).p) {
        if (!i->question->is_repeated) {
            kanswer_set_error(a, KERR_BROKER_ID_NOT_REGISTERED,
                              arena_fmt(mem, "broker %d is not registered", id));
        }
        return true;
    }
    if (kinquiry_may_write(i)) {
        propose_fence(i->q, id, mem);
        propose_removal(i->q, copy);
        i->has_proposed = i->question->is_repeated = true;
    }
    kanswer_set_error(a, KERR_REQUEST_TIMED_OUT, KINQUIRY_UNCOMMITTED);
    return false;
}
