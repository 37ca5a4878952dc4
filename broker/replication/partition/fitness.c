// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/partition/fitness.h"

static bool leads(const struct kfitness_case *c)
{
    return c->state->leader == c->self;
}

static bool is_in_isr(const struct kfitness_case *c)
{
    return kcluster_ids_have(c->state->isr, c->state->isr_n, c->self);
}

static bool is_last_leader(const struct kfitness_case *c)
{
    const struct kcluster_partition *s = c->state;
    return s->leader < 0 && kcluster_ids_have(s->last_elr, s->last_elr_n, c->self);
}

// ---- the kinds of controller. Each function returns whether an incomplete leader has to lead.

// Our controller compares the logs, and says so if it has found no better one.
static bool under_own(const struct kfitness_case *c, struct kfitness *f)
{
    return f->is_last_resort || (c->state->forced && c->state->leader_epoch > c->incomplete_in);
}

// The state may still be one that our controller has written.
static bool under_kafka_zk(const struct kfitness_case *c, struct kfitness *f)
{
    bool has_to_lead = under_own(c, f) || (c->state->isr_n == 1 && c->allows_unclean);
    if (c->flaw == KFLAW_INCOMPLETE) {
        f->is_offline = is_in_isr(c) && !(leads(c) && has_to_lead);
    } else if (c->flaw != KFLAW_NONE) {
        f->is_offline = is_in_isr(c) && c->state->isr_n > 1;
    }
    return has_to_lead;
}

// These controllers cannot compare logs. If they have no other candidate, an incomplete replica
// leads as it would in Kafka, unless it is empty and so would make the others drop all records.
// They list a replica in the ELR until it has caught up, so an incomplete one follows from there.
//
// The leader epoch stays when a follower leaves the ISR, so a damaged one joins it again without a
// repair. It stays offline outside of the ISR, too, or it would leave and join without end.
static bool under_kafka_kraft(const struct kfitness_case *c, struct kfitness *f)
{
    const struct kcluster_partition *s = c->state;
    bool is_last = (is_in_isr(c) && s->isr_n == 1) || is_last_leader(c);
    bool is_alone = s->elr_n == kcluster_ids_have(s->elr, s->elr_n, c->self);
    f->is_last_resort = (s->leader < 0 || leads(c)) && (s->replicas_n == 1 || c->allows_unclean ||
                                                        (is_last && is_alone && c->has_records));
    f->takes_role |= !is_in_isr(c);
    f->catches_up = !is_in_isr(c) && s->leader >= 0;
    f->needs_restart = is_in_isr(c) && !leads(c);
    if (c->flaw == KFLAW_INCOMPLETE) {
        f->is_offline = !f->is_last_resort;
    } else if (c->flaw != KFLAW_NONE) {
        f->is_offline = s->isr_n > is_in_isr(c);
    }
    return f->is_last_resort;
}

// ---- all kinds

static enum kfitness_cure find_cure(const struct kfitness_case *c, bool is_electable,
                                    bool has_to_lead)
{
    if (c->flaw != KFLAW_INCOMPLETE) {
        return KCURE_NONE;
    }
    if (c->has_followed && is_in_isr(c) && (!leads(c) || c->state->isr_n > 1)) {
        return KCURE_CAUGHT_UP;
    }
    if (leads(c) && (has_to_lead || !is_electable)) {
        return KCURE_LEADS_ANYWAY;
    }
    return is_electable ? KCURE_NONE : KCURE_NOT_RELIED_ON;
}

struct kfitness kfitness_judge(const struct kfitness_case *c)
{
    static bool (*const under[KCONTROLLER_KINDS])(const struct kfitness_case *,
                                                  struct kfitness *) = {
        [KCONTROLLER_OWN] = under_own,
        [KCONTROLLER_KAFKA_ZK] = under_kafka_zk,
        [KCONTROLLER_KAFKA_KRAFT] = under_kafka_kraft};
    const struct kcluster_partition *s = c->state;
    struct kfitness f = {.takes_role = c->flaw != KFLAW_INCOMPLETE,
                         .is_electable = kcluster_relies_on(s, c->self) || is_last_leader(c),
                         .is_last_resort =
                             s->isr_n == 1 && s->replicas_n == 1 && s->replicas[0] == c->self};
    f.is_last_resort &= !c->is_blank || c->controller != KCONTROLLER_OWN;
    bool has_to_lead = under[c->controller](c, &f);
    f.is_paused = c->is_full && !is_in_isr(c);
    f.takes_role &= !f.is_paused || (!leads(c) && c->flaw != KFLAW_INCOMPLETE);
    f.cure = find_cure(c, f.is_electable, has_to_lead);
    return f;
}
