// SPDX-License-Identifier: Apache-2.0
//
// The states of a classic group, from one generation of its members to the next.
#include "broker/base/text.h"
#include "broker/coordination/group/classic/classic.h"

void kclassic_reset(struct kgroup *g, int16_t error)
{
    struct kgroup_coord *c = g->coord;
    while (!TAILQ_EMPTY(&g->members)) {
        kmember_remove(c, TAILQ_FIRST(&g->members), error);
    }
    kjoin_drop_all_pending(c, g);
    ktimers_clear(&c->frame.timers, &g->timer);
    knames_fini(&g->ids);
    knames_fini(&g->instances);
    knames_fini(&g->pending_members);
    knames_fini(&g->supports.names);
    ktext_drop(&g->protocol_type);
    ktext_drop(&g->protocol);
    g->state = KGROUP_EMPTY;
    g->generation = 0;
    g->has_record = g->initial.on = false;
    g->assigning = NULL;
    kmemory_count_group(g, true);
}

static const struct {
    const char *name;
    unsigned from; // the legal previous states
} states[] = {
    [KGROUP_EMPTY] = {"Empty", 1 << KGROUP_PREPARING_REBALANCE},
    [KGROUP_PREPARING_REBALANCE] = {"PreparingRebalance", 1 << KGROUP_EMPTY |
                                                              1 << KGROUP_COMPLETING_REBALANCE |
                                                              1 << KGROUP_STABLE},
    [KGROUP_COMPLETING_REBALANCE] = {"CompletingRebalance", 1 << KGROUP_PREPARING_REBALANCE},
    [KGROUP_STABLE] = {"Stable", 1 << KGROUP_COMPLETING_REBALANCE},
};

const char *kgroup_state_name(const struct kgroup *g)
{
    return states[g->state].name;
}

static void set_state(struct kgroup_coord *c, struct kgroup *g, enum kgroup_state to)
{
    must(states[to].from & 1u << g->state);
    g->state = to;
    kmemory_count_group(g, true);
    g->since_ms = c->frame.wall.ms;
}

static int32_t rebalance_timeout_ms(const struct kgroup *g)
{
    int32_t most = 1;
    const struct kmember *m;
    TAILQ_FOREACH (m, &g->members, link) {
        most = m->rebalance_timeout_ms > most ? m->rebalance_timeout_ms : most;
    }
    return most;
}

// Answers the requests that wait for the assignment.
static void end_assignment(struct kgroup_coord *c, struct kgroup *g, int16_t error)
{
    g->assigning = NULL;
    struct kmember *m;
    TAILQ_FOREACH (m, &g->members, link) {
        ktext_set(&m->assignment, error ? SLICE_NULL : m->next_assignment);
        kmemory_count_member(m, true);
        m->next_assignment = SLICE_NULL;
        if (m->sync) {
            kmember_respond_sync(c, m, error);
            kmember_renew_session(c, m);
        }
    }
}

// Kafka: GroupCoordinator.prepareRebalance
void kgroup_rebalance(struct kgroup_coord *c, struct kgroup *g, const char *why)
{
    if (g->state == KGROUP_PREPARING_REBALANCE) {
        return;
    }
    if (g->state == KGROUP_COMPLETING_REBALANCE) {
        end_assignment(c, g, KERR_REBALANCE_IN_PROGRESS);
    }
    struct kmember *m;
    TAILQ_FOREACH (m, &g->members, link) {
        kmember_set_owes_sync(m, false);
    }
    kgroup_log(c, g, LOG_INFO, "the %d members of generation %d join again: %s", g->members_n,
               g->generation, why);
    int32_t timeout_ms = rebalance_timeout_ms(g);
    g->initial.on = g->state == KGROUP_EMPTY;
    set_state(c, g, KGROUP_PREPARING_REBALANCE);
    if (g->initial.on) {
        int32_t delay_ms = c->set.initial_delay_ms;
        g->initial.more_came = false;
        g->initial.delay_ms = delay_ms;
        g->initial.left_ms = timeout_ms > delay_ms ? timeout_ms - delay_ms : 0;
        kframe_set_timer(&c->frame, &g->timer, delay_ms);
        g->initial.on = delay_ms > 0;
    } else {
        kframe_set_timer(&c->frame, &g->timer, timeout_ms);
    }
    kgroup_complete_join_if_all(c, g);
}

// Removes the members that have not rejoined, except static members, which may be restarting.
static void remove_missing(struct kgroup_coord *c, struct kgroup *g)
{
    struct kmember *m, *next;
    for (m = TAILQ_FIRST(&g->members); m; m = next) {
        next = TAILQ_NEXT(m, link);
        if (!m->joined && !m->instance.name.p) {
            kgroup_log(c, g, LOG_INFO, "%.*s is removed, because it has not joined again",
                       SLICE_ARG(m->id.name));
            kmember_remove(c, m, KERR_UNKNOWN_MEMBER_ID);
        }
    }
}

// Elects the old leader or else the first member whose JoinGroup waits, because all others depend
// on the leader's assignment. Kafka: GroupMetadata.maybeElectNewJoinedLeader
static void elect_leader(struct kgroup *g)
{
    struct kmember *m = g->leader;
    if (m && !m->join) {
        TAILQ_FOREACH (m, &g->members, link) {
            if (m->join) {
                break;
            }
        }
    }
    g->leader = m ? m : g->leader;
}

static void begin_generation(struct kgroup_coord *c, struct kgroup *g)
{
    ktext_set(&g->protocol, kgroup_select_protocol(g));
    set_state(c, g, KGROUP_COMPLETING_REBALANCE);
    kgroup_log(c, g, LOG_INFO, "generation %d has %d members", g->generation, g->members_n);
    struct kmember *m;
    TAILQ_FOREACH (m, &g->members, link) {
        kmember_set_owes_sync(m, true);
        m->is_new = false;
        const struct kcoord_request *r = kmember_take_join(m);
        if (r) {
            kjoin_respond_generation(c, r, m, g->leader->id.name, false);
        }
        kmember_renew_session(c, m);
    }
    kframe_set_timer(&c->frame, &g->timer, rebalance_timeout_ms(g));
}

// Kafka: GroupCoordinator.onCompleteJoin
static void complete_join(struct kgroup_coord *c, struct kgroup *g)
{
    g->initial.on = false;
    remove_missing(c, g);
    if (!g->joining_n && g->members_n) {
        // Only static members are left, and none has rejoined. Their session timeouts decide.
        kframe_set_timer(&c->frame, &g->timer, rebalance_timeout_ms(g));
        return;
    }
    elect_leader(g);
    ktimers_clear(&c->frame.timers, &g->timer);
    g->generation = g->generation < INT32_MAX ? g->generation + 1 : 1;
    if (g->members_n) {
        begin_generation(c, g);
        return;
    }
    ktext_drop(&g->protocol);
    set_state(c, g, KGROUP_EMPTY);
    kgroup_log(c, g, LOG_INFO, "it is empty now");
    krecords_of_group(g, KWRITE_GROUP);
}

void kgroup_complete_join_if_all(struct kgroup_coord *c, struct kgroup *g)
{
    if (g->state == KGROUP_PREPARING_REBALANCE && !g->initial.on && !g->pending_members.n &&
        g->joining_n == g->members_n) {
        complete_join(c, g);
    }
}

// Kafka: InitialDelayedJoin.onComplete
static void on_join_deadline(struct kgroup_coord *c, struct kgroup *g)
{
    if (!g->initial.on || !g->initial.more_came || !g->initial.left_ms) {
        complete_join(c, g);
        return;
    }
    int32_t left_ms = g->initial.left_ms, past_ms = g->initial.delay_ms;
    g->initial.more_came = false;
    g->initial.delay_ms = left_ms < c->set.initial_delay_ms ? left_ms : c->set.initial_delay_ms;
    g->initial.left_ms = left_ms > past_ms ? left_ms - past_ms : 0;
    kframe_set_timer(&c->frame, &g->timer, g->initial.delay_ms);
}

// Kafka: GroupCoordinator.onExpirePendingSync
static void on_sync_deadline(struct kgroup_coord *c, struct kgroup *g)
{
    struct kmember *m, *next;
    for (m = TAILQ_FIRST(&g->members); m; m = next) {
        next = TAILQ_NEXT(m, link);
        if (m->owes_sync) {
            kmember_remove(c, m, KERR_UNKNOWN_MEMBER_ID);
        }
    }
    kgroup_rebalance(c, g, "some have not asked for their assignment");
}

void kgroup_on_timer(struct kgroup_coord *c, struct kgroup *g)
{
    if (g->state == KGROUP_PREPARING_REBALANCE) {
        on_join_deadline(c, g);
    } else {
        must(g->owing_n);
        on_sync_deadline(c, g);
    }
}

void kgroup_on_assignment_written(struct kgroup_coord *c, struct kgroup *g, int16_t error)
{
    end_assignment(c, g, error);
    if (error) {
        kgroup_rebalance(c, g, "its assignment could not be stored");
    } else {
        set_state(c, g, KGROUP_STABLE);
    }
}

void kgroup_on_member_left(struct kgroup_coord *c, struct kgroup *g, const char *why)
{
    if (g->state == KGROUP_PREPARING_REBALANCE) {
        kgroup_complete_join_if_all(c, g);
    } else if (g->state != KGROUP_EMPTY) {
        kgroup_rebalance(c, g, why);
    }
}
