// SPDX-License-Identifier: Apache-2.0
//
// The eligible leader replicas of a partition, or ELR (KIP-966, docs/decisions/0028). They have
// left the ISR, but nothing has been committed since, because no leader commits in a state that
// lists any. Kafka: PartitionChangeBuilder.maybePopulateTargetElr
#include "broker/cluster/controller/state.h"

// Of a replica that is down or offline, nothing is known before its broker registers again.
static bool may_lack_records(const struct kctl *c, const struct kctl_partition *p, int32_t id)
{
    const struct kctl_broker *b = kctl_find_broker(c, id);
    bool has_crashed_outside = b && klist_has(p->state.elr, id) && b->lost > p->state.elr_since;
    return has_crashed_outside || kctl_has_crashed(p, b) || kctl_flaw(p, id) >= KFLAW_DAMAGED;
}

bool kctl_is_intact(const struct kctl *c, const struct kctl_partition *p, int32_t id)
{
    return (klist_has(p->state.isr, id) || klist_has(p->state.elr, id)) &&
           !may_lack_records(c, p, id);
}

int32_t kctl_count_crashed(const struct kctl *c, const struct kctl_partition *p)
{
    struct klist *listed = klist_with(p->state.isr, p->state.elr);
    int32_t n = 0;
    for (int32_t i = 0; i < klist_n(listed); i++) {
        int32_t id = listed->id[i];
        n += may_lack_records(c, p, id) && kctl_flaw(p, id) < KFLAW_DAMAGED &&
             !klist_has(p->offline, id);
    }
    klist_free(&listed);
    return n;
}

// Keeps the first n members.
static struct klist *shorten(struct klist *l, int32_t n)
{
    if (n) {
        l->n = n;
    } else {
        klist_free(&l);
    }
    return l;
}

// Without the feature a leader might commit beside a list. But a list that was written without a
// leader stays true until there is one, so lowering the feature does not end a wait.
static bool list_counts(const struct kctl *c, const struct kctl_partition *p)
{
    return c->has_elr || (p->state.leader < 0 && p->state.elr);
}

struct klist *kctl_eligible(const struct kctl *c, const struct kctl_partition *p,
                            const struct klist *set)
{
    struct klist *l = list_counts(c, p) ? klist_with(p->state.elr, NULL) : NULL;
    int32_t n = 0;
    for (int32_t i = 0; l && i < l->n; i++) {
        if (klist_has(set, l->id[i]) && !may_lack_records(c, p, l->id[i])) {
            l->id[n++] = l->id[i];
        }
    }
    return shorten(l, n);
}

// The leader may be dead or flawed without anybody knowing it yet. So a replica that has crashed
// stays listed for a comparison of logs, provided that the list shows its crash. An incomplete one
// must leave the list to follow, and a damaged one to repair its log. The latter can wait until it
// has been in the ISR again, unless an ordinary change of the ISR removes it.
static bool stays_beside(const struct kctl *c, const struct kctl_partition *p, int32_t leader,
                         int32_t id)
{
    const struct kctl_broker *b = kctl_find_broker(c, id);
    bool is_listed = klist_has(p->state.elr, id);
    enum kflaw flaw = kctl_flaw(p, id);
    if (kctl_has_crashed(p, b) && b->lost <= (is_listed ? p->state.elr_since : p->written)) {
        return false;
    }
    return flaw == KFLAW_DAMAGED ? is_listed || klist_has(p->state.elr, leader)
                                 : flaw != KFLAW_INCOMPLETE;
}

// A leader that may lack records makes the others truncate, so none of them stays eligible. Any
// other leader ends the list itself when its own minimum is met, and so proves that it runs.
void kctl_choose_elr(const struct kctl *c, const struct kctl_topic *t,
                     const struct kctl_partition *p, const struct klist *set, struct kctl_state *to)
{
    const struct kctl_state *from = &p->state;
    bool may_list = to->leader < 0 ? list_counts(c, p) : c->has_elr;
    if (!may_list || (!from->elr && klist_n(to->isr) >= t->min_insync)) {
        return;
    }
    struct klist *trusted = klist_with(from->elr, from->isr);
    bool keeps_list = to->leader < 0 || kctl_is_intact(c, p, to->leader);
    struct klist *l = keeps_list ? klist_without(trusted, to->isr) : NULL;
    int32_t n = 0;
    to->elr_since = p->written;
    for (int32_t i = 0; l && i < l->n; i++) {
        int32_t id = l->id[i];
        if (klist_has(set, id) && (to->leader < 0 || stays_beside(c, p, to->leader, id))) {
            l->id[n++] = id;
            to->elr_since = klist_has(from->elr, id) ? from->elr_since : to->elr_since;
        }
    }
    to->elr = shorten(l, n);
    klist_free(&trusted);
}
