// SPDX-License-Identifier: Apache-2.0
//
// The good end of a history: everybody lives, and the cluster must come to rest as it should be.
#include "test/support/kctl_parts.h"

static bool heal_once(struct kw *w)
{
    bool busy = w->messages_n > 0;
    for (int i = 0; w->messages_n && i < 10000; i++) {
        kw_deliver(w, (size_t)kw_below(w, (int)w->messages_n));
    }
    for (int i = 0; i < KW_NODES; i++) {
        kw_elect(w, i);
        for (int k = 0; k < KW_PARTS; k++) {
            busy |= kw_refresh(w, i, k);
        }
        for (int k = 0; k < KW_TOPICS * KW_PARTITIONS; k++) {
            int32_t before = w->tree.topics[k % KW_TOPICS].state[k / KW_TOPICS].isr.n;
            kw_propose(w, i, k % KW_TOPICS, k / KW_TOPICS);
            busy |= w->tree.topics[k % KW_TOPICS].state[k / KW_TOPICS].isr.n != before;
        }
        if (w->nodes[i].core) {
            kw_step(w, i, &(struct kctl_event){.type = KCTL_RETRY});
        }
    }
    return busy || w->messages_n;
}

// At rest, a partition with an eligible replica that runs has a leader.
static void check_eligible_lead(struct kw *w)
{
    for (int round = 0, quiet = 0; round < 100 && quiet < 2; round++) {
        quiet = heal_once(w) ? 0 : quiet + 1;
    }
    for (int k = 0; k < KW_TOPICS * KW_PARTITIONS; k++) {
        const struct kw_topic *t = &w->tree.topics[k % KW_TOPICS];
        const struct kw_state *s = &t->state[k / KW_TOPICS];
        for (int32_t i = 0; !t->deleting && s->leader < 0 && i < s->elr.n; i++) {
            if (w->tree.brokers[s->elr.id[i]] && w->tree.lost[s->elr.id[i]] <= s->elr_since) {
                kw_fail(w, "an eligible replica runs, and its partition has no leader");
            }
        }
    }
}

// The broker registers and crashes, so the controller may elect it while it is dead.
static void die_unnoticed(struct kw *w, int node)
{
    w->nodes[node].up = true;
    kw_connect(w, node);
    kw_stop_node(w, node);
    w->nodes[node].crashed = true;
    for (int round = 0; round < 5; round++) {
        heal_once(w);
    }
}

// The brokers stop or crash one after the other, and return in another order.
static void restart_all(struct kw *w)
{
    check_eligible_lead(w);
    for (int i = 0, first = kw_below(w, KW_NODES); i < KW_NODES; i++) {
        int node = (first + i) % KW_NODES;
        kw_stop_node(w, node);
        kw_expire(w, node);
        w->nodes[node].crashed = kw_below(w, 3) == 0;
        check_eligible_lead(w);
    }
    for (int i = 0, first = kw_below(w, KW_NODES); i < KW_NODES; i++) {
        int node = (first + i) % KW_NODES;
        if (i > 0 && kw_below(w, 2) == 0) {
            die_unnoticed(w, node);
        }
        w->nodes[node].up = true;
        kw_connect(w, node);
        check_eligible_lead(w);
    }
}

void kw_heal(struct kw *w)
{
    w->calm = true;
    for (int i = 0; i < KW_NODES; i++) {
        if (w->nodes[i].stopping) {
            kw_stop_node(w, i);
        }
        w->nodes[i].up = true;
        kw_connect(w, i);
    }
    if (w->with_elr) {
        restart_all(w);
    }
    for (int phase = 0; phase < 2 && !w->why; phase++) {
        int rounds = 0, quiet = 0;
        while (quiet < 10 && ++rounds < 1000 && !w->why) {
            quiet = heal_once(w) ? 0 : quiet + 1;
        }
        if (rounds == 1000) {
            kw_fail(w, "it does not come to rest");
        }
        int controller = w->tree.controller;
        if (phase == 0 && controller >= 0) {
            kw_step(w, controller, &(struct kctl_event){.type = KCTL_BALANCE});
        }
    }
}

static void check_partition(struct kw *w, int topic, int i)
{
    const struct kw_topic *t = &w->tree.topics[topic];
    const struct kw_state *state = &t->state[i];
    if (state->version < 0 || state->leader < 0) {
        kw_fail(w, "a partition has no leader in the end");
        return;
    }
    if (state->isr.n != t->replicas[i].n || state->elr.n || t->adding[i].n || t->removing[i].n) {
        kw_fail(w, "a replica is not in sync in the end, or not removed");
    }
    if (state->leader != t->replicas[i].id[0]) {
        kw_fail(w, "the preferred leader does not lead in the end");
    }
    for (int k = 0; k < KW_NODES; k++) {
        const struct kw_replica *r = &w->nodes[k].replicas[topic][i];
        if (w->nodes[k].leaders[topic][i] != state->leader) {
            kw_fail(w, "a broker does not know a leader in the end");
        }
        if (kw_has(&t->replicas[i], k) &&
            (r->topic != t->created || r->state.epoch != state->epoch ||
             r->leads != (state->leader == k))) {
            kw_fail(w, "a replica does not know its part in the end");
        }
    }
}

void kw_check_healed(struct kw *w)
{
    int controller = w->tree.controller;
    if (controller < 0 || !w->nodes[controller].core || kctl_is_busy(w->nodes[controller].core)) {
        kw_fail(w, "there is no controller at rest in the end");
    }
    if (w->tree.reassign.at || w->tree.prefer.at) {
        kw_fail(w, "an admin znode is left in the end");
    }
    for (int topic = 0; topic < KW_TOPICS; topic++) {
        if (w->tree.topics[topic].deleting) {
            kw_fail(w, "a topic is not deleted in the end");
        }
        for (int i = 0; i < w->tree.topics[topic].partitions_n; i++) {
            check_partition(w, topic, i);
        }
    }
}
