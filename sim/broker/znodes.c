// SPDX-License-Identifier: Apache-2.0
//
// Reads the state of the cluster from the tree of the server that has applied the most. This
// happens before any broker can hear of a change.
#include "broker/zk/znodes.h"

#include <stdio.h>

#include "base/mem.h"
#include "broker/replica/replica.h"
#include "node/node.h"
#include "sim/broker/cluster.h"
#include "tree/tree.h"

void truth_fini(struct truth *truth)
{
    while (truth->topics) {
        struct topic *t = truth->topics;
        truth->topics = t->older;
        for (int32_t i = 0; i < PARTITIONS_MAX; i++) {
            mem_free(t->partitions[i].entries);
            mem_free(t->partitions[i].leaders);
        }
        mem_free(t);
    }
    mem_free(truth->sent);
    mem_free(truth->txns);
}

struct topic *truth_topic(const struct truth *truth, const char *name)
{
    struct topic *t = truth->topics;
    while (t && strcmp(t->name, name) != 0) {
        t = t->older;
    }
    return t;
}

struct topic *truth_topic_of(const struct truth *truth, int64_t created)
{
    struct topic *t = truth->topics;
    while (t && t->created != created) {
        t = t->older;
    }
    return t;
}

static uint32_t find(const struct tree *tree, const char *path)
{
    return tree_find(tree, slice_str(path));
}

static unsigned set_of(const int32_t *ids, int32_t n)
{
    unsigned set = 0;
    for (int32_t i = 0; i < n; i++) {
        set |= 1U << ids[i];
    }
    return set;
}

static struct topic *add_topic(struct truth *truth, struct slice name, int64_t created)
{
    struct topic *t = mem_zalloc(sizeof(*t));
    snprintf(t->name, sizeof(t->name), "%.*s", SLICE_ARG(name));
    t->created = created;
    t->internal = t->name[0] == '_';
    for (int32_t i = 0; i < PARTITIONS_MAX; i++) {
        struct partition *p = &t->partitions[i];
        *p = (struct partition){.topic = t, .index = i, .leader = -1, .epoch = -1};
        snprintf(p->name, sizeof(p->name), "%.*s-%d", SLICE_ARG(name), i);
    }
    t->older = truth->topics;
    truth->topics = t;
    return t;
}

static void begin_epoch(const struct truth *truth, struct partition *p, unsigned in_sync)
{
    p->had_intact = p->in_sync & in_sync && truth_has_intact(p, in_sync);
    p->was_in_sync = p->in_sync;
    p->was_eligible = p->eligible;
    p->compared = 0;
    for (int32_t id = 0; id < BROKERS_MAX; id++) {
        const struct kreplica *is = p->replicas[id].open;
        p->compared |= is && is->condition.is_reported && p->leader < 0 ? 1U << id : 0;
    }
    p->compared &= truth->registered; // a report ends with its broker's session
}

// The controller believes a replica that joins the ISR after its broker has registered.
static void check_joiners(struct truth *truth, const struct partition *p, unsigned joiners)
{
    for (int32_t id = 0; id < BROKERS_MAX && !truth->lost; id++) {
        if (joiners & 1U << id && truth->born[id] && p->written > truth->born[id] &&
            p->replicas[id].end < p->end) {
            report_fail(&truth->w->report, "broker %d joins the ISR of %s without its records", id,
                        p->name);
        }
    }
}

// A comparison of logs that elects a member of the ISR keeps the set, because that leader is judged
// only when it begins to lead.
static void note_replaced(const struct truth *truth, struct partition *p,
                          const struct kcluster_partition *is)
{
    bool is_by_leader = is->leader_epoch == p->epoch && (set_of(is->isr, is->isr_n) != p->in_sync ||
                                                         set_of(is->elr, is->elr_n) != p->eligible);
    if (is_by_leader || truth->unclean || truth->w->cluster->feature_plan != FEATURES_STAY) {
        p->replaced = 0;
    } else if (is->leader >= 0 && p->eligible & 1U << is->leader) {
        p->replaced = p->replicas[is->leader].crashed ? 0 : p->in_sync | p->eligible;
    }
    p->replaced &= set_of(is->replicas, is->replicas_n);
}

// A leader with a hole must not cost the partition an intact eligible replica.
static void check_dropped(struct truth *truth, const struct partition *p, int32_t leader,
                          unsigned dropped)
{
    bool has_hole = leader >= 0 && p->replicas[leader].hole && p->replaced && !truth->lost;
    for (int32_t id = 0; has_hole && id < BROKERS_MAX; id++) {
        const struct replica *r = &p->replicas[id];
        if (dropped & 1U << id && !r->crashed && !r->hole && r->intact_to == p->end) {
            report_fail(&truth->w->report, "broker %d leads %s with a hole instead of broker %d",
                        leader, p->name, id);
        }
    }
}

static void take_state(struct truth *truth, struct partition *p,
                       const struct kcluster_partition *is)
{
    unsigned in_sync = set_of(is->isr, is->isr_n), assigned = set_of(is->replicas, is->replicas_n);
    unsigned eligible = set_of(is->elr, is->elr_n);
    if (is->leader_epoch != p->epoch || in_sync != p->in_sync || assigned != p->assigned ||
        eligible != p->eligible) {
        report_line(&truth->w->report,
                    "%s: leader %d in epoch %d, in sync 0x%x and eligible 0x%x of 0x%x", p->name,
                    is->leader, is->leader_epoch, in_sync, eligible, assigned);
    }
    if (is->leader_epoch < p->epoch || (is->leader_epoch == p->epoch && is->leader != p->leader)) {
        report_fail(&truth->w->report, "%s had leader %d in epoch %d, and now has %d in epoch %d",
                    p->name, p->leader, p->epoch, is->leader, is->leader_epoch);
    }
    trial_on_state(truth->w->cluster, p, is->leader_epoch, is->leader, in_sync);
    truth->w->fig.leaders += is->leader >= 0 && is->leader != p->leader;
    truth->w->fig.eligible_leaders += is->leader >= 0 && p->eligible & 1U << is->leader;
    bool is_outsider = p->in_sync && !(p->in_sync & in_sync);
    if (truth->unclean && (is_outsider || is->forced)) {
        truth_on_loss(truth, p);
    }
    if (is->leader_epoch == p->epoch) {
        check_joiners(truth, p, in_sync & ~p->in_sync);
    } else {
        check_dropped(truth, p, is->leader, p->eligible & assigned & ~(in_sync | eligible));
        begin_epoch(truth, p, in_sync);
    }
    note_replaced(truth, p, is);
    p->leader = is->leader;
    p->epoch = is->leader_epoch;
    p->in_sync = in_sync;
    p->eligible = eligible;
    p->assigned = assigned;
    p->moving = is->adding_n || is->removing_n;
    // A damaged one is judged when it begins to lead.
    const struct replica *leader = is_outsider ? &p->replicas[p->leader] : NULL;
    if (leader && !truth->lost && !leader->damaged && leader->end < p->end) {
        truth_on_short_leader(truth, p, p->leader, leader->end);
    }
    truth_check_in_sync(truth, p);
}

static void read_topic(struct truth *truth, const struct tree *tree, uint32_t node, struct arena *a)
{
    struct node_stat stat;
    struct kcluster_topic is = {0};
    tree_node_stat(tree, node, &stat);
    struct topic *t = truth_topic_of(truth, stat.czxid);
    t = t ? t : add_topic(truth, tree_node_name(tree, node), stat.czxid);
    must(kznode_get_topic(tree_node_data(tree, node), a, &is));
    must(is.partitions_n <= PARTITIONS_MAX);
    if (is.partitions_n < t->partitions_n) {
        report_fail(&truth->w->report, "topic %s has lost partitions", t->name);
    }
    t->exists = true;
    t->deleted |= find(tree, arena_fmt(a, "/admin/delete_topics/%s", t->name)) != 0;
    t->partitions_n = is.partitions_n;
    for (int32_t i = 0; i < is.partitions_n && !t->deleted; i++) {
        struct kcluster_partition p = is.partitions[i];
        node = find(tree, arena_fmt(a, "/brokers/topics/%s/partitions/%d/state", t->name, i));
        must(!node || kznode_get_state(tree_node_data(tree, node), a, &p));
        if (node) {
            tree_node_stat(tree, node, &stat);
            t->partitions[i].written = stat.mzxid;
        }
        take_state(truth, &t->partitions[i], &p);
    }
}

void truth_read_znodes(struct truth *truth, const struct node *server)
{
    const struct tree *tree = node_tree(server);
    if (!node_view(server).serving || tree_zxid(tree) <= truth->zxid) {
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
