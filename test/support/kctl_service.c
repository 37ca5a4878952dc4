// SPDX-License-Identifier: Apache-2.0
//
// The coordination service of the world: what it checks, and what a write changes.
#include "test/support/kctl_parts.h"

#include <string.h>

// ---- what the service checks

static bool relies_on(const struct kw_state *s, int32_t id)
{
    return kw_has(&s->isr, id) || kw_has(&s->elr, id);
}

static void check_elr(struct kw *w, const struct kw_topic *t, const struct kw_state *old,
                      const struct kw_state *to)
{
    for (int32_t k = 0; k < to->elr.n; k++) {
        if (!relies_on(old, to->elr.id[k]) || kw_has(&to->isr, to->elr.id[k])) {
            kw_fail(w, "a replica is eligible that has not left the ISR");
        }
        if (kw_has(&old->elr, to->elr.id[k]) && to->elr_since > old->elr_since) {
            kw_fail(w, "the crash of an eligible replica would be forgotten");
        }
    }
    if (kw_has(&old->elr, to->leader)) {
        w->eligible_leaders++;
        if (!t->unclean && w->tree.lost[to->leader] > old->elr_since) {
            kw_fail(w, "an eligible replica leads after a crash");
        }
    }
}

// A leader from the ELR may be dead already, and return with less than the replicas that it has
// replaced. So the controller forgets none of them, unless the list cannot show a crash.
static void check_nobody_is_forgotten(struct kw *w, const struct kw_topic *t, int i,
                                      const struct kw_state *to)
{
    const struct kw_state *old = &t->state[i];
    bool is_whole = kw_has(&old->elr, to->leader) && w->tree.lost[to->leader] <= old->elr_since;
    w->dead_leaders += is_whole && w->nodes[to->leader].crashed;
    for (int32_t id = 0; is_whole && w->keeps_elr && id < KW_NODES; id++) {
        if (relies_on(old, id) && !relies_on(to, id) && kw_has(&t->replicas[i], id) &&
            !t->removing[i].n && !t->adding[i].n && !t->unclean &&
            (!w->tree.lost[id] || w->tree.lost[id] > old->written)) {
            kw_fail(w, "an eligible leader makes the controller forget a replica");
        }
    }
}

void kw_check_state(struct kw *w, const struct kw_topic *t, int topic, int i,
                    const struct kw_state *to, bool by_leader)
{
    const struct kw_state *old = &t->state[i];
    bool is_new = old->version < 0, same_leader = to->leader == old->leader;
    if (!is_new && (to->epoch < old->epoch || (to->epoch == old->epoch && !by_leader))) {
        kw_fail(w, "a leader epoch did not rise");
    }
    if (by_leader && (!same_leader || to->epoch != old->epoch)) {
        kw_fail(w, "a leader has changed more than who is in sync");
    }
    if (to->leader >= 0 && !kw_has(&to->isr, to->leader)) {
        kw_fail(w, "a leader is not in sync");
    }
    if (!is_new && to->leader >= 0 && !t->unclean && !relies_on(old, to->leader)) {
        kw_fail(w, "a leader was not in sync");
    }
    check_elr(w, t, old, to);
    check_nobody_is_forgotten(w, t, i, to);
    if (to->isr.n == 0) {
        kw_fail(w, "nobody is in sync any more");
    }
    if (to->epoch >= KW_EPOCHS) {
        kw_fail(w, "the leader epoch rises without end");
        return;
    }
    int32_t *leader = &w->leaders[topic][i][to->epoch];
    if (*leader && *leader != to->leader + 2) {
        kw_fail(w, "an epoch has two leaders");
    }
    *leader = to->leader + 2;
    w->elections += !same_leader && to->leader >= 0;
}

// ---- writes

static enum kctl_outcome write_state(struct kw *w, const struct kw_message *m)
{
    struct kw_topic *t = &w->tree.topics[m->topic];
    int i = m->write.partition;
    bool fits = t->created && i < t->partitions_n && t->state[i].version == m->write.version;
    if (m->write.type == KCTL_CHECK) {
        return fits || w->plant == KW_CHECKS_SKIPPED ? KCTL_DONE : KCTL_CONFLICT;
    }
    if (!fits && (w->plant != KW_VERSION_IGNORED || !t->created || i >= t->partitions_n)) {
        return KCTL_CONFLICT;
    }
    if (memcmp(m->lost, w->tree.lost, sizeof(m->lost)) != 0) {
        return KCTL_CONFLICT; // the version of /brokers/ids
    }
    struct kw_state to = m->state;
    to.written = to.leader < 0 ? to.written : w->zxid;
    to.version = t->state[i].version + 1;
    if (w->plant == KW_EPOCH_KEPT && t->state[i].version >= 0) {
        to.epoch = t->state[i].epoch;
    }
    if (w->plant == KW_ISR_FORGOTTEN && t->state[i].version >= 0) {
        to.leader = t->replicas[i].id[0];
    }
    kw_check_state(w, t, m->topic, i, &to, m->proposed);
    t->state[i] = to;
    return KCTL_DONE;
}

static enum kctl_outcome write_assignment(struct kw *w, const struct kw_message *m)
{
    struct kw_topic *t = &w->tree.topics[m->topic];
    if (!t->created || t->version != m->write.version) {
        return KCTL_CONFLICT;
    }
    must(m->assignment.partitions_n == t->partitions_n);
    t->version++;
    for (int i = 0; i < t->partitions_n; i++) {
        t->replicas[i] = m->assignment.replicas[i];
        t->adding[i] = m->assignment.adding[i];
        t->removing[i] = m->assignment.removing[i];
        w->reassignments += !t->adding[i].n && !t->removing[i].n;
    }
    return KCTL_DONE;
}

static enum kctl_outcome remove_topic(struct kw *w, int topic, int32_t version)
{
    if (!w->tree.topics[topic].deleting || w->tree.topics[topic].version != version) {
        return KCTL_CONFLICT;
    }
    for (int i = 0; i < KW_NODES; i++) {
        for (int k = 0; k < w->tree.topics[topic].partitions_n; k++) {
            if (kw_has(&w->tree.topics[topic].replicas[k], i) &&
                w->nodes[i].replicas[topic][k].topic == w->tree.topics[topic].created) {
                kw_fail(w, "a topic was removed before its files");
            }
        }
    }
    w->tree.topics[topic] = (struct kw_topic){0};
    memset(w->leaders[topic], 0, sizeof(w->leaders[topic]));
    w->deletions++;
    return KCTL_DONE;
}

enum kctl_outcome kw_apply(struct kw *w, struct kw_message *m)
{
    if (m->epoch != w->tree.epoch) {
        if (w->plant != KW_EPOCH_IGNORED) {
            m->deposed = true;
            return KCTL_UNKNOWN;
        }
        kw_fail(w, "a controller that was deposed has changed something");
    }
    w->zxid++;
    // A topic that was made anew may have the same versions. The service cannot tell them apart,
    // and neither can Kafka; that takes two deletions within one delay of a copy.
    if (m->topic >= 0 && m->created != w->tree.topics[m->topic].created) {
        return KCTL_CONFLICT;
    }
    switch (m->write.type) {
    case KCTL_STATE:
    case KCTL_CHECK:
        return write_state(w, m);
    case KCTL_ASSIGNMENT:
        return write_assignment(w, m);
    case KCTL_REMOVE:
        return remove_topic(w, m->topic, m->write.version);
    case KCTL_REASSIGNED:
        w->tree.reassign = (struct kw_admin_znode){0};
        return KCTL_DONE;
    case KCTL_PREFERRED:
        w->tree.prefer = (struct kw_admin_znode){0};
        return KCTL_DONE;
    }
    return KCTL_UNKNOWN;
}
