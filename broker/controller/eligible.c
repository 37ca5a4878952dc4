// SPDX-License-Identifier: Apache-2.0
//
// The eligible leader replicas of a partition, or ELR (KIP-966, docs/decisions/0028). They have
// left the ISR, but nothing has been committed since, because no leader commits in a state that
// lists any. Kafka: PartitionChangeBuilder.maybePopulateTargetElr
#include "broker/controller/state.h"

// Of a broker that is down, nothing is known before it registers.
static bool may_lack_records(const struct kctl *c, const struct kctl_partition *p, int32_t id)
{
    const struct kctl_broker *b = kctl_find_broker(c, id);
    bool has_crashed_outside = b && klist_has(p->state.elr, id) && b->lost > p->state.elr_since;
    return has_crashed_outside || kctl_has_crashed(p, b) || klist_has(p->offline, id) ||
           kctl_flaw(p, id) >= KFLAW_DAMAGED;
}

// Returns the members of `of` that stay replicas, and are whole if that is asked for.
static struct klist *filter(const struct kctl *c, const struct kctl_partition *p,
                            const struct klist *set, const struct klist *of, bool only_whole)
{
    struct klist *l = c->has_elr ? klist_with(of, NULL) : NULL;
    int32_t n = 0;
    for (int32_t i = 0; i < klist_n(l); i++) {
        if (klist_has(set, l->id[i]) && !(only_whole && may_lack_records(c, p, l->id[i]))) {
            l->id[n++] = l->id[i];
        }
    }
    if (n) {
        l->n = n;
    } else {
        klist_free(&l);
    }
    return l;
}

struct klist *kctl_eligible(const struct kctl *c, const struct kctl_partition *p,
                            const struct klist *set)
{
    return filter(c, p, set, p->state.elr, true);
}

// Without a leader the flawed members stay, so that the comparison of logs waits for their reports.
// A leader that may lack records makes the others truncate, so none of them stays eligible. As long
// as the ISR does not change, the leader's own minimum decides when the list ends.
void kctl_choose_elr(const struct kctl *c, const struct kctl_topic *t,
                     const struct kctl_partition *p, const struct klist *set, struct kctl_state *to)
{
    const struct kctl_state *from = &p->state;
    if (!c->has_elr || (!from->elr && klist_n(to->isr) >= t->min_insync)) {
        return;
    }
    struct klist *trusted = klist_with(from->elr, from->isr);
    struct klist *outside = klist_without(trusted, to->isr);
    bool is_short = klist_n(to->isr) < t->min_insync || klist_match(to->isr, from->isr);
    if (to->leader < 0) {
        to->elr = filter(c, p, set, outside, false);
    } else if (is_short && klist_has(trusted, to->leader) && !may_lack_records(c, p, to->leader)) {
        to->elr = filter(c, p, set, outside, true);
    }
    to->elr_since = p->written;
    for (int32_t i = 0; i < klist_n(to->elr); i++) {
        if (klist_has(from->elr, to->elr->id[i])) {
            to->elr_since = from->elr_since;
        }
    }
    klist_free(&trusted);
    klist_free(&outside);
}
