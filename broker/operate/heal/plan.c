// SPDX-License-Identifier: Apache-2.0
//
// One round: follows the planner's moves in progress, finds the most urgent cause that has a
// remedy, and decides whether that has to wait.
#include "broker/operate/heal/planner.h"

// A batch has about so many bytes for each broker, so that later facts soon have an effect.
#define BATCH_BYTES ((int64_t)1 << 30)

enum { STALL_DELAYS = 4 }; // without the end of a move, after which the operator is told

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

// Returns a broker for which a reassignment waits in vain, or -1.
static int32_t find_awaited(const struct kheal_planner *p, const struct kheal_partition *x)
{
    for (const struct kheal_replica *r = x->replicas; r < x->replicas + x->replicas_n; r++) {
        if (r->is_added && !r->is_removed && !r->is_in_sync &&
            (p->brokers[r->broker].is_gone || r->is_offline)) {
            return r->broker;
        }
    }
    return -1;
}

// A reassignment that cannot end must not hold back the repair of all other partitions.
static void note_user(struct kheal_planner *p, const struct kheal_partition *x)
{
    struct kheal_cluster *c = p->c;
    int32_t awaited = find_awaited(p, x);
    if (awaited >= 0) {
        kheal_obstruct(
            p,
            arena_fmt(p->mem, "a user's reassignment waits for broker %d", c->brokers[awaited].id),
            "that broker cannot take replicas; run `reeve kafka balance --cancel`");
    } else if (x->leader >= 0 || x->target) {
        c->memory.reassigned_at = c->now_ms;
        p->is_disturbed |= is_reassigned(x);
    }
    // A move that has never been seen may have been lost instead.
    for (int32_t k = 0; x->target && k < x->target_n && c->mode == KHEAL_ACT; k++) {
        int32_t b = x->target[k];
        if (b >= 0 && c->brokers[b].watch.load.added_at >= 0 &&
            c->brokers[b].watch.load.added_at >= c->memory.sent_at) {
            p->brokers[b].is_spurned = true;
        }
    }
}

// The metadata show a move or an election a little later. After that time, a partition that is not
// on the way to its target has been changed by a user.
static void follow_moves(struct kheal_planner *p)
{
    struct kheal_cluster *c = p->c;
    bool is_early = c->memory.sent_at >= 0 &&
                    c->now_ms - c->memory.sent_at < KHEAL_SHOWN_ROUNDS * c->conf.interval_ms;
    for (struct kheal_partition *x = c->partitions; x < c->partitions + c->partitions_n; x++) {
        bool is_ours = x->target && heads_to_target(x), goes_on = is_reassigned(x);
        bool is_pending = x->target && !is_ours && is_early && is_known(x);
        if (!is_ours && !is_pending && (goes_on || x->target)) {
            note_user(p, x);
        }
        x->elects = is_ours && !goes_on && c->mode == KHEAL_ACT && x->leader >= 0 &&
                    x->leader != x->target[0] && x->replicas->is_in_sync;
        x->target =
            is_pending || (is_ours && goes_on) || (x->elects && is_early) ? x->target : NULL;
        p->moving_n += (x->target || x->elects) && x->leader >= 0; // the others stand still
    }
}

static void watch_progress(struct kheal_planner *p)
{
    struct kheal_cluster *c = p->c;
    if (p->moving_n != c->memory.moving_n) {
        c->memory.moving_n = p->moving_n;
        c->memory.moving_at = c->now_ms;
    }
    int64_t stall_ms = STALL_DELAYS * c->conf.delay_ms;
    if (p->moving_n && c->now_ms - c->memory.moving_at >= stall_ms) {
        kheal_obstruct(p, "it has begun moves",
                       arena_fmt(p->mem,
                                 "none has ended for %s; see `reeve kafka balance --status`",
                                 kheal_duration(p->mem, stall_ms)));
    }
}

// A replica that has joined the ISR is a copy, and is not taken back.
static bool is_in_vain(const struct kheal_planner *p, const struct kheal_replica *r)
{
    const struct kheal_broker *b = &p->c->brokers[r->broker];
    return r->is_added && !r->is_removed && !r->is_in_sync &&
           (p->brokers[r->broker].is_gone || r->is_offline || b->record.role == KHEAL_SLOW ||
            (r->disk >= 0 && b->disks[r->disk].free < b->disks[r->disk].total / 50));
}

// For each new replica that is taken back, an old one stays; one that is in sync, if possible.
static struct kheal_move retreat(const struct kheal_planner *p, int32_t partition)
{
    const struct kheal_partition *x = &p->c->partitions[partition];
    const struct kheal_replica *r, *end = x->replicas + x->replicas_n;
    int32_t *ids = arena_alloc(p->mem, (size_t)x->replicas_n * sizeof(*ids)), n = 0;
    for (r = x->replicas; r < end; r++) {
        if (!r->is_removed && !is_in_vain(p, r)) {
            ids[n++] = r->broker;
        }
    }
    for (int is_in_sync = 1; is_in_sync >= 0; is_in_sync--) {
        for (r = x->replicas; r < end && n < x->target_n; r++) {
            if (r->is_removed && !r->is_added && r->is_in_sync == is_in_sync) {
                ids[n++] = r->broker;
            }
        }
    }
    return (struct kheal_move){partition, n, ids};
}

static struct kheal_remedy take_back(struct kheal_planner *p)
{
    const struct kheal_cluster *c = p->c;
    struct kheal_remedy to = {.moves =
                                  arena_alloc(p->mem, (size_t)p->moving_n * sizeof(*to.moves))};
    for (int32_t i = 0; i < c->partitions_n; i++) {
        const struct kheal_partition *x = &c->partitions[i];
        int32_t lost = -1;
        for (const struct kheal_replica *r = x->replicas;
             x->target && x->leader >= 0 && r < x->replicas + x->replicas_n; r++) {
            lost = is_in_vain(p, r) && heads_to_target(x) ? r->broker : lost;
        }
        if (lost >= 0) {
            to.moves[to.moves_n++] = retreat(p, i);
            to.broker = lost;
        }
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

// The planner cannot tell whether a move to that broker would leave a partition in fewer racks.
static const char *why_racks_are_unknown(const struct kheal_planner *p)
{
    const struct kheal_broker *with = NULL, *without = NULL;
    for (int32_t b = p->c->brokers_n - 1; b >= 0; b--) {
        if (p->brokers[b].is_up) {
            *(p->c->brokers[b].rack ? &with : &without) = &p->c->brokers[b];
        }
    }
    return with && without
               ? arena_fmt(p->mem, "broker %d has no broker.rack, while broker %d has one; set it",
                           without->id, with->id)
               : NULL;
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
    [KHEAL_FULL_DISK] = {kheal_relieve_disk, true, false},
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

// Whether the partition is moving for that urgent cause.
static bool serves(const struct kheal_planner *p, const struct kheal_partition *x,
                   enum kheal_cause i)
{
    bool does = false;
    for (const struct kheal_replica *r = x->replicas; r < x->replicas + x->replicas_n; r++) {
        does |= x->leader >= 0 && kheal_leaves(x, r) &&
                (i == KHEAL_LOST_REPLICAS ? kheal_is_lost(p, r)
                                          : i == KHEAL_FULL_DISK && kheal_is_on_full_disk(p->c, r));
    }
    return does;
}

// Returns how many of the moves begin now. Each urgent cause has its own limit, so that it never
// waits for the copies of another.
static int32_t cut_batch(const struct kheal_planner *p, const struct kheal_remedy *r,
                         enum kheal_cause cause)
{
    const struct kheal_cluster *c = p->c;
    int32_t moving = 0, n = 0;
    int64_t bytes = 0;
    for (const struct kheal_partition *x = c->partitions; x < c->partitions + c->partitions_n;
         x++) {
        if (x->target && serves(p, x, cause)) {
            moving++;
            bytes += cost_of(x, x->target, x->target_n);
        }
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
        for (const struct kheal_replica *r = x->replicas; r < x->replicas + x->replicas_n; r++) {
            if (r->is_added && r->is_offline) { // or the next plan would choose it again
                c->brokers[r->broker].watch.load.shunned_until = c->now_ms + c->conf.delay_ms;
            }
        }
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
                              .moves_n = cut_batch(p, &r, i),
                              .needed_n = r.moves_n};
    if (i == KHEAL_LOST_TARGET) {
        return plan;
    }
    plan.wait = why_nothing_moves(p);
    const char *lasting = plan.wait ? NULL : why_brokers_differ(p);
    lasting = lasting || plan.wait || cause->is_safe ? lasting : why_outage_is_large(p);
    lasting = lasting || plan.wait || cause->is_safe || i == KHEAL_TRAFFIC
                  ? lasting
                  : why_racks_are_unknown(p);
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
    kheal_take_brokers(&p);
    follow_moves(&p);
    kheal_judge(&p);
    struct kheal_plan plan = {0};
    for (enum kheal_cause i = KHEAL_NO_CAUSE + 1; i < KHEAL_CAUSES && !plan.moves_n; i++) {
        if (causes[i].is_urgent || !p.moving_n) {
            plan = plan_cause(&p, i);
        }
    }
    plan = plan.moves_n ? plan : (struct kheal_plan){0};
    watch_progress(&p);
    plan.obstacle = p.obstacle;
    plan.moving_n = p.moving_n;
    plan.is_due = plan.moves_n && !plan.wait && c->mode == KHEAL_ACT;
    if (plan.is_due) {
        mark(&p, &plan);
    }
    kheal_note_leaving(&p);
    return plan;
}
