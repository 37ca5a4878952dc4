// SPDX-License-Identifier: Apache-2.0
//
// Reads the state of the cluster from the tree of the server that has applied the most. This
// happens before any broker can hear of a change.
#include "broker/cluster/znodes/znodes.h"

#include "node/node.h"
#include "sim/broker/cluster.h"
#include "tree/tree.h"

static uint32_t find(const struct tree *tree, const char *path)
{
    return tree_find(tree, slice_str(path));
}

static void read_topic(struct truth *truth, const struct tree *tree, uint32_t node, struct arena *a)
{
    struct node_stat stat;
    struct kcluster_topic is = {0};
    tree_node_stat(tree, node, &stat);
    struct topic *t = truth_topic_of(truth, &(struct kcluster_topic){.created = stat.czxid});
    t = t ? t : truth_add_topic(truth, tree_node_name(tree, node), stat.czxid);
    must(kznode_get_topic(tree_node_data(tree, node), a, &is));
    must(is.partitions_n <= PARTITIONS_MAX);
    if (is.partitions_n < t->partitions_n) {
        report_fail(&truth->w->report, "topic %s has lost partitions", t->name);
    }
    t->exists = true;
    memcpy(t->id, is.id, sizeof(t->id));
    t->deleted |= find(tree, arena_fmt(a, "/admin/delete_topics/%s", t->name)) != 0;
    t->partitions_n = is.partitions_n;
    for (int32_t i = 0; i < is.partitions_n && !t->deleted; i++) {
        struct kcluster_partition p = is.partitions[i];
        node = find(tree, arena_fmt(a, "/brokers/topics/%s/partitions/%d/state", t->name, i));
        must(!node || kznode_get_state(tree_node_data(tree, node), a, &p));
        if (node) {
            tree_node_stat(tree, node, &stat);
            t->partitions[i].written = stat.mzxid;
            p.version = stat.version;
        }
        truth_take_state(truth, &t->partitions[i], &p);
    }
}

void truth_read_znodes(struct truth *truth, const struct node *server)
{
    const struct tree *tree = node_tree(server);
    if (truth->cluster->stage == STAGE_DRILL || !node_view(server).serving ||
        tree_zxid(tree) <= truth->zxid) {
        return;
    }
    struct arena a = {0};
    truth->zxid = tree_zxid(tree);
    truth->registered = 0;
    for (int32_t id = 0; id < BROKERS_MAX; id++) {
        truth->registered |= find(tree, arena_fmt(&a, "/brokers/ids/%d", id)) ? 1U << id : 0;
    }
    uint32_t node = find(tree, "/controller");
    truth->controller = -1;
    must(!node || kznode_get_controller(tree_node_data(tree, node), &truth->controller));
    truth->wishes =
        find(tree, "/admin/reassign_partitions") || find(tree, "/admin/preferred_replica_election");
    for (struct topic *t = truth->topics; t; t = t->older) {
        t->exists = false;
    }
    node = find(tree, "/brokers/topics");
    for (node = node ? tree_first_child(tree, node) : 0; node;
         node = tree_next_sibling(tree, node)) {
        read_topic(truth, tree, node, &a);
    }
    for (struct topic *t = truth->topics; t; t = t->older) {
        t->deleted |= !t->exists;
    }
    arena_fini(&a);
}
