// SPDX-License-Identifier: Apache-2.0
//
// One round: follows the planner's moves in progress, finds the most urgent cause that has a
// remedy, and decides whether that has to wait.
#include "broker/operate/heal/planner.h"

// A batch has about so many bytes for each broker, so that later facts soon have an effect.
#define BATCH_BYTES ((int64_t)1 << 30)

enum { SHOWN_ROUNDS = 3 };

// ---- moves in progress

static bool heads_to_target(const struct kheal_partition *x)
{
    int32_t n = 0;
    bool does = true;
    for (const struct kheal_replica *r = x->replicas; r < x->replicas + x->replicas_n; r++) {
        does &= r->is_removed || (n < x->target_n && x->target[n] == r->broker);
        n += !r->is_removed;
    }
    return does && n == x->target_n;
}

static bool is_known(const struct kheal_partition *x) // each broker of its target
{
    bool is = true;
    for (int32_t k = 0; k < x->target_n; k++) {
        is &= x->target[k] >= 0;
    }
    return is;
}

static bool is_reassigned(const struct kheal_partition *x)
{
    bool is = false;
    for (int32_t k = 0; k < x->replicas_n; k++) {
        is |= x->replicas[k].is_added || x->replicas[k].is_removed;
    }
    return is;
}

// The metadata show a move or an election a little later. After that time, a partition that is not
// on the way to its target has been changed by a user.
static void follow_moves(struct kheal_planner *p)
{
    struct kheal_cluster *c = p->c;
    bool is_early = c->memory.sent_at >= 0 &&
                    c->now_ms - c->memory.sent_at < SHOWN_ROUNDS * c->conf.interval_ms;
    for (struct kheal_partition *x = c->partitions; x < c->partitions + c->partitions_n; x++) {
        bool is_ours = x->target && heads_to_target(x), goes_on = is_reassigned(x);
        bool is_pending = x->target && !is_ours && is_early && is_known(x);
        if (!is_ours && !is_pending && (goes_on || x->target)) {
            c->memory.reassigned_at = c->now_ms;
            p->is_disturbed |= goes_on;
        }
        x->elects = is_ours && !goes_on && c->mode == KHEAL_ACT && x->leader >= 0 &&
                    x->leader != x->target[0] && x->replicas->is_in_sync;
        x->target =
            is_pending || (is_ours && goes_on) || (x->elects && is_early) ? x->target : NULL;
        p->moving_n += (x->target || x->elects) && x->leader >= 0; // the others stand still
    }
}

// Returns a broker to which the partition is moving in vain, or -1. A replica that has joined the
// ISR is a copy, and is not taken back.
static int32_t find_lost_target(const struct kheal_planner *p, const struct kheal_partition *x)
{
    int32_t lost = -1;
    for (const struct kheal_replica *r = x->replicas; r < x->replicas + x->replicas_n; r++) {
        const struct kheal_broker *b = &p->c->brokers[r->broker];
        if (r->is_added && (r->is_in_sync || r->is_removed)) {
            return -1;
        }
        const struct kheal_standing *s = &p->brokers[r->broker];
        if (r->is_added &&
            (s->is_gone || r->is_offline || b->record.role == KHEAL_SLOW ||
             (r->disk >= 0 && b->disks[r->disk].free < b->disks[r->disk].total / 50))) {
            lost = r->broker;
        }
    }
    return lost;
}

static struct kheal_remedy take_back(struct kheal_planner *p)
{
    const struct kheal_cluster *c = p->c;
    struct kheal_remedy to = {.moves =
                                  arena_alloc(p->mem, (size_t)p->moving_n * sizeof(*to.moves))};
    for (int32_t i = 0; i < c->partitions_n; i++) {
        const struct kheal_partition *x = &c->partitions[i];
        int32_t lost =
                    x->target && x->leader >= 0 && heads_to_target(x) ? find_lost_target(p, x) : -1,
                n = 0;
        if (lost < 0) {
            continue;
        }
        int32_t *ids = arena_alloc(p->mem, (size_t)x->replicas_n * sizeof(*ids));
        for (int32_t k = 0; k < x->replicas_n; k++) {
            ids[n] = x->replicas[k].broker;
            n += !x->replicas[k].is_added;
        }
        to.moves[to.moves_n++] = (struct kheal_move){i, n, ids};
        to.broker = lost;
    }
    if (to.moves_n) {
        to.reason = arena_fmt(p->mem, "broker %d cannot take the replicas that were moving to it",
                              c->brokers[to.broker].id);
    }
    return to;
}

// ---- reasons to wait

static const char *why_nothing_moves(const struct kheal_planner *p)
{
    const struct kheal_cluster *c = p->c;
    int64_t calm_ms = kheal_calm_ms(&c->conf);
    if (p->is_disturbed ||
        (c->memory.reassigned_at >= 0 && c->now_ms - c->memory.reassigned_at < calm_ms)) {
        return "a user is reassigning partitions";
    }
    for (int32_t b = 0; b < c->brokers_n; b++) {
        if (c->now_ms - c->brokers[b].watch.changed_at < calm_ms && !p->brokers[b].is_gone) {
            return arena_fmt(p->mem, "a broker has started or stopped in the last %s",
                             kheal_duration(p->mem, calm_ms));
        }
    }
    return NULL;
}

// These need an operator.
static const char *why_brokers_differ(const struct kheal_planner *p)
{
    const struct kheal_cluster *c = p->c;
    const struct kheal_broker *first = NULL;
    for (int32_t b = 0; b < c->brokers_n; b++) {
        const struct kheal_broker *x = &c->brokers[b];
        if (p->brokers[b].is_up && !p->brokers[b].is_gone && x->report == KHEAL_UNREPORTED) {
            return arena_fmt(p->mem,
                             "broker %d does not report its load; upgrade it, or check that the "
                             "controller's broker reaches it",
                             x->id);
        }
        first = !first && x->report == KHEAL_REPORTED ? x : first;
        if (x->report == KHEAL_REPORTED && x->retention != first->retention) {
            return arena_fmt(p->mem,
                             "brokers %d and %d differ in their defaults of retention, so a move "
                             "could delete records",
                             first->id, x->id);
        }
    }
    return NULL;
}

// So many brokers do not fail for good at once, and the others may not hold their replicas.
static const char *why_outage_is_large(const struct kheal_planner *p)
{
    const struct kheal_cluster *c = p->c;
    int32_t *down = arena_zalloc(p->mem, (size_t)c->brokers_n * sizeof(*down)), down_n = 0, n = 0;
    bool *has_up = arena_zalloc(p->mem, (size_t)c->brokers_n);
    for (const struct kheal_standing *s = p->brokers; s < p->brokers + c->brokers_n; s++) {
        bool is_down = (!s->is_up || s->is_gone) && s->replicas;
        down_n += is_down;
        n += is_down || s->is_up;
        if (s->rack >= 0) {
            down[s->rack] += is_down;
            has_up[s->rack] |= s->is_up;
        }
    }
    for (int32_t rack = 0; rack < c->brokers_n; rack++) {
        if (down[rack] > 1 && !has_up[rack]) {
            return arena_fmt(p->mem,
                             "all brokers of rack %s are down; start them, or drain them if they "
                             "are lost",
                             c->brokers[rack].rack);
        }
    }
    return down_n > 1 && down_n * 2 >= n
               ? "half of the brokers are down; start them, or drain them if they are lost"
               : NULL;
}

static const char *why_broker_is_missed(const struct kheal_planner *p)
{
    for (int32_t b = 0; b < p->c->brokers_n; b++) {
        const struct kheal_standing *s = &p->brokers[b];
        if (!s->is_up && !s->is_gone && s->replicas) {
            return arena_fmt(p->mem, "broker %d is down, and may return", p->c->brokers[b].id);
        }
    }
    return NULL;
}

// ---- causes

static const struct cause {
    struct kheal_remedy (*find)(struct kheal_planner *p);
    bool is_urgent; // it does not wait for other moves, or for a broker that is down
    bool is_safe;   // it goes on in a large outage
} causes[KHEAL_CAUSES] = {
    [KHEAL_LOST_TARGET] = {take_back, true, true},
    [KHEAL_LOST_REPLICAS] = {kheal_replace_lost, true, false},
    [KHEAL_SLOW_LEADER] = {kheal_demote_slow, true, true},
    [KHEAL_SLOW_REPLICAS] = {kheal_vacate_slow, false, false},
    [KHEAL_FULL_DISK] = {kheal_relieve_disk, false, false},
    [KHEAL_RACKS] = {kheal_spread_racks, false, false},
    [KHEAL_NEW_BROKER] = {kheal_fill, false, false},
    [KHEAL_TRAFFIC] = {kheal_even_traffic, false, false},
};

// Returns the bytes that the move copies.
static int64_t cost_of(const struct kheal_partition *x, const int32_t *replicas, int32_t n)
{
    int64_t bytes = 0;
    for (int32_t k = 0; k < n && x->bytes > 0; k++) {
        const struct kheal_replica *r = kheal_replica_at(x, replicas[k]);
        bytes += !r || r->is_added ? x->bytes : 0;
    }
    return bytes;
}

// Returns how many of the moves begin now. Leaders and moves that are taken back have their own
// limit, so that they never wait for copies.
static int32_t cut_batch(const struct kheal_planner *p, const struct kheal_remedy *r, bool copies)
{
    const struct kheal_cluster *c = p->c;
    int32_t moving = copies ? p->moving_n : 0, n = 0;
    int64_t bytes = 0;
    for (int32_t i = 0; i < c->partitions_n && copies; i++) {
        const struct kheal_partition *x = &c->partitions[i];
        bytes += x->target ? cost_of(x, x->target, x->target_n) : 0;
    }
    for (; n < r->moves_n && moving + n < KHEAL_MOVES_MAX; n++) {
        if (moving + n >= c->brokers_n && bytes >= BATCH_BYTES * c->brokers_n) {
            break;
        }
        const struct kheal_move *m = &r->moves[n];
        bytes += cost_of(&c->partitions[m->partition], m->replicas, m->replicas_n);
    }
    return n;
}

static void mark(struct kheal_planner *p, const struct kheal_plan *plan)
{
    struct kheal_cluster *c = p->c;
    for (const struct kheal_move *m = plan->moves; m < plan->moves + plan->moves_n; m++) {
        struct kheal_partition *x = &c->partitions[m->partition];
        x->target = m->replicas;
        x->target_n = m->replicas_n;
        x->reassigns = !heads_to_target(x);
    }
    for (int32_t b = 0; b < c->brokers_n; b++) {
        struct kheal_record *record = &c->brokers[b].record;
        const struct kheal_standing *s = &p->brokers[b];
        if (plan->cause == KHEAL_TRAFFIC && record->role == KHEAL_FILLING) {
            record->role = KHEAL_SERVING; // or it would take the leaders back
            record->position = 0;
        } else if (plan->cause == KHEAL_LOST_REPLICAS && (s->is_gone || s->has_lost_disk) &&
                   s->replicas && record->role != KHEAL_SLOW) {
            record->role = KHEAL_VACATED;
            record->position = s->is_gone ? 0 : c->brokers[b].watch.epoch;
        }
    }
    c->memory.sent_at = c->now_ms;
    c->memory.hot_id = -1;
}

// Returns the plan of a cause, which has no moves if there is nothing to do now.
static struct kheal_plan plan_cause(struct kheal_planner *p, enum kheal_cause i)
{
    const struct cause *cause = &causes[i];
    struct kheal_remedy r = cause->find(p);
    if (!r.moves_n) {
        return (struct kheal_plan){0};
    }
    struct kheal_plan plan = {.cause = i,
                              .broker = r.broker < 0 ? -1 : p->c->brokers[r.broker].id,
                              .reason = r.reason,
                              .moves = r.moves,
                              .moves_n = cut_batch(p, &r, !cause->is_safe),
                              .needed_n = r.moves_n};
    if (i == KHEAL_LOST_TARGET) {
        return plan;
    }
    plan.wait = why_nothing_moves(p);
    const char *lasting = plan.wait ? NULL : why_brokers_differ(p);
    lasting = lasting || plan.wait || cause->is_safe ? lasting : why_outage_is_large(p);
    if (lasting) {
        kheal_obstruct(p, r.reason, lasting);
        return (struct kheal_plan){0};
    }
    plan.wait = plan.wait || cause->is_urgent ? plan.wait : why_broker_is_missed(p);
    return plan;
}

struct kheal_plan kheal_plan(struct kheal_cluster *c, struct arena *a)
{
    struct kheal_planner p = {
        .c = c, .mem = a, .brokers = arena_alloc(a, (size_t)c->brokers_n * sizeof(*p.brokers))};
    follow_moves(&p);
    kheal_judge(&p);
    struct kheal_plan plan = {0};
    for (enum kheal_cause i = KHEAL_NO_CAUSE + 1; i < KHEAL_CAUSES && !plan.moves_n; i++) {
        if (causes[i].is_urgent || !p.moving_n) {
            plan = plan_cause(&p, i);
        }
    }
    plan = plan.moves_n ? plan : (struct kheal_plan){0};
    plan.obstacle = p.obstacle;
    plan.moving_n = p.moving_n;
    plan.is_due = plan.moves_n && !plan.wait && c->mode == KHEAL_ACT;
    if (plan.is_due) {
        mark(&p, &plan);
    }
    return plan;
}
