// SPDX-License-Identifier: Apache-2.0
//
// The copies that the nodes have of the znodes, and the events that they cause.
#include "test/support/kctl_parts.h"

#include <string.h>

void kw_feed_brokers(struct kw *w, int node)
{
    struct kctl_registration all[KW_NODES];
    int32_t n = 0;
    for (int i = KW_NODES - 1; i >= 0; i--) {
        if (w->nodes[node].copy.brokers[i]) {
            int64_t epoch = w->nodes[node].copy.brokers[i];
            int64_t lost = !w->with_elr                  ? epoch
                           : w->plant == KW_CRASH_HIDDEN ? 0
                                                         : w->nodes[node].copy.lost[i];
            all[n++] = (struct kctl_registration){.id = i, .epoch = epoch, .lost = lost};
        }
    }
    kw_step(w, node,
            &(struct kctl_event){.type = KCTL_BROKERS,
                                 .brokers = all,
                                 .brokers_n = n,
                                 .has_elr = w->nodes[node].copy.has_elr});
}

void kw_feed_topic(struct kw *w, int node, int topic)
{
    const struct kw_topic *t = &w->nodes[node].copy.topics[topic];
    struct slice name = slice_of(kw_names[topic], KW_NAME - 1);
    if (!t->created) {
        kw_step(w, node, &(struct kctl_event){.type = KCTL_TOPIC_DELETED, .name = name});
        return;
    }
    struct kcluster_partition p[KW_PARTITIONS];
    for (int i = 0; i < t->partitions_n; i++) {
        p[i] = (struct kcluster_partition){.leader = t->state[i].leader,
                                           .leader_epoch = t->state[i].epoch,
                                           .written = w->with_elr ? t->state[i].written : INT64_MAX,
                                           .elr = t->state[i].elr.id,
                                           .elr_n = t->state[i].elr.n,
                                           .elr_since = t->state[i].elr_since,
                                           .version = t->state[i].version,
                                           .replicas = t->replicas[i].id,
                                           .replicas_n = t->replicas[i].n,
                                           .isr = t->state[i].isr.id,
                                           .isr_n = t->state[i].isr.n,
                                           .adding = t->adding[i].id,
                                           .adding_n = t->adding[i].n,
                                           .removing = t->removing[i].id,
                                           .removing_n = t->removing[i].n};
    }
    struct kcluster_topic stored = {.name = name,
                                    .created = t->created,
                                    .version = t->version,
                                    .deleting = t->deleting,
                                    .partitions = p,
                                    .partitions_n = t->partitions_n};
    memcpy(stored.id, &t->created, sizeof(t->created));
    kw_step(w, node,
            &(struct kctl_event){.type = KCTL_TOPIC,
                                 .topic = &stored,
                                 .unclean = t->unclean,
                                 .min_insync = w->with_elr ? KW_MIN_INSYNC : 0});
}

void kw_feed_admin_znode(struct kw *w, int node, enum kctl_event_type type,
                         const struct kw_admin_znode *znode)
{
    struct kcluster_target one = {.topic = slice_of(kw_names[znode->topic], KW_NAME - 1),
                                  .partition = znode->partition,
                                  .replicas = znode->replicas.id,
                                  .replicas_n = znode->replicas.n};
    kw_step(
        w, node,
        &(struct kctl_event){
            .type = type, .targets = &one, .targets_n = znode->at > 0, .has_znode = znode->at > 0});
}

// Brings one part of a node's copy up to date. Returns false if it was up to date.
bool kw_refresh(struct kw *w, int node, int what)
{
    struct kw_node *x = &w->nodes[node];
    struct kw_tree *to = &x->copy, *from = &w->tree;
    if (!x->up || x->cut || !w->sessions[node]) {
        return false;
    }
    if (what < KW_TOPICS) {
        bool same = memcmp(&to->topics[what], &from->topics[what], sizeof(to->topics[what])) == 0;
        to->topics[what] = from->topics[what];
        if (x->core && (!same || x->refeed[what])) {
            x->refeed[what] = false;
            kw_feed_topic(w, node, what);
            return true;
        }
        return !same;
    }
    if (what == KW_TOPICS) {
        if (x->core && from->epoch != x->epoch) {
            kw_end_term(x); // somebody had deleted /controller
        }
        bool same = memcmp(to->brokers, from->brokers, sizeof(to->brokers)) == 0 &&
                    to->has_elr == from->has_elr;
        to->has_elr = from->has_elr;
        memcpy(to->lost, from->lost, sizeof(to->lost));
        memcpy(to->brokers, from->brokers, sizeof(to->brokers));
        if (x->core && !same) {
            kw_feed_brokers(w, node);
        }
        return !same;
    }
    struct kw_admin_znode *old = what == KW_TOPICS + 1 ? &to->reassign : &to->prefer;
    const struct kw_admin_znode *now = what == KW_TOPICS + 1 ? &from->reassign : &from->prefer;
    bool same = old->at == now->at;
    *old = *now;
    if (x->core && !same) {
        kw_feed_admin_znode(w, node, what == KW_TOPICS + 1 ? KCTL_REASSIGN : KCTL_PREFER, now);
    }
    return !same;
}
