// SPDX-License-Identifier: Apache-2.0
//
// Turns a goal into two layouts, one of replicas and one of leaders, runs the searches on each, and
// reads the moves from them. The goals differ only in which seats may move, and where to.
#include "broker/operate/balance/balance.h"

#include "base/must.h"
#include "broker/operate/balance/layout.h"

// The work that each search may do, and a minimum for each topic. A unit takes about 2 ns.
enum { WORK = 50 * 1000 * 1000, TOPIC_WORK = 2000 };

struct planner {
    const struct kbalance_cluster *c;
    struct arena scratch;
    struct klayout replicas, leaders;
    int32_t *new_brokers, new_n;
    struct kbalance_plan plan;
};

static bool refuse(struct planner *p, enum kbalance_refusal why, int32_t partition, int32_t broker)
{
    p->plan.refusal = why;
    p->plan.partition = partition;
    p->plan.broker = broker;
    p->plan.moves_n = 0;
    return false;
}

static int32_t *new_ints(struct arena *a, int32_t n)
{
    return arena_alloc(a, (size_t)n * sizeof(int32_t));
}

// ---- brokers

static bool read_brokers(struct planner *p)
{
    const struct kbalance_cluster *c = p->c;
    struct klayout *l = &p->replicas;
    int32_t *rack = new_ints(&p->scratch, c->brokers_n),
            *open = new_ints(&p->scratch, c->brokers_n);
    bool *is_open = arena_alloc(&p->scratch, (size_t)c->brokers_n), has_racks = false;
    int32_t without = -1;
    p->new_brokers = new_ints(&p->scratch, c->brokers_n);
    for (int32_t b = 0; b < c->brokers_n; b++) {
        const struct kbalance_broker *x = &c->brokers[b];
        must(x->rack < c->brokers_n);
        is_open[b] = !x->is_down && !x->is_cordoned && !x->is_leaving;
        if (is_open[b]) {
            open[l->open_n++] = b;
            p->new_brokers[p->new_n] = b;
            p->new_n += x->is_new;
        }
        if (!x->is_down && !x->is_leaving) {
            has_racks |= x->rack >= 0;
            without = x->rack < 0 ? b : without;
        }
    }
    for (int32_t b = 0; b < c->brokers_n; b++) {
        rack[b] = has_racks && without < 0 && c->brokers[b].rack >= 0 ? c->brokers[b].rack : b;
    }
    l->rack = rack;
    l->open = open;
    l->is_open = is_open;
    return !has_racks || without < 0 || c->ignores_racks || c->keeps_replicas ||
           refuse(p, KBALANCE_NO_RACK, -1, without);
}

// ---- replicas

static bool is_left_alone(const struct planner *p, const struct kbalance_partition *x)
{
    bool has_cordoned = false, has_leaving = false;
    for (int32_t k = 0; k < x->replicas_n; k++) {
        has_cordoned |= p->c->brokers[x->replicas[k]].is_cordoned;
        has_leaving |= p->c->brokers[x->replicas[k]].is_leaving;
    }
    return x->is_pinned || (p->c->goal == KBALANCE_EVEN && has_cordoned) ||
           (p->c->goal == KBALANCE_DRAIN && !has_leaving) ||
           (p->c->goal == KBALANCE_FACTOR && x->replicas_n == p->c->factor);
}

// Fewer replicas are chosen among the open brokers, and only the loss of the leader is a change.
static bool shrink(struct planner *p, int32_t i, struct kitem *it)
{
    int32_t *among = new_ints(&p->scratch, it->from_n), closed = -1;
    for (int32_t k = 0; k < it->from_n; k++) {
        if (!p->replicas.is_open[it->from[k]]) {
            closed = it->from[k];
        } else {
            among[it->among_n++] = it->from[k];
        }
    }
    it->among = among;
    it->from_n = 1;
    return it->among_n >= it->at_n || refuse(p, KBALANCE_NOT_OPEN, i, closed);
}

// The replicas at closed brokers stay, and the others may go only to new brokers.
static void confine_to_new(struct planner *p, struct kitem *it)
{
    int32_t *among = new_ints(&p->scratch, it->from_n + p->new_n), last = it->at_n;
    it->among = among;
    for (int32_t k = 0; k < it->from_n; k++) {
        int32_t b = it->from[k];
        it->at[p->replicas.is_open[b] ? --last : it->fixed_n++] = b;
        among[it->among_n] = b;
        it->among_n += p->replicas.is_open[b];
    }
    for (int32_t k = 0; k < p->new_n; k++) {
        among[it->among_n] = p->new_brokers[k];
        it->among_n += kitem_cost(it, p->new_brokers[k]);
    }
}

static bool read_partition(struct planner *p, int32_t i, struct kitem *it)
{
    const struct kbalance_cluster *c = p->c;
    const struct kbalance_partition *x = &c->partitions[i];
    bool stays = is_left_alone(p, x);
    int32_t n = c->goal == KBALANCE_FACTOR && !stays ? c->factor : x->replicas_n;
    if (n > c->brokers_n) {
        return refuse(p, KBALANCE_FEW_BROKERS, i, -1);
    }
    *it = (struct kitem){.at = new_ints(&p->scratch, n),
                         .at_n = n,
                         .from = x->replicas,
                         .from_n = x->replicas_n,
                         .topic = x->topic,
                         .bytes = x->bytes};
    memset(it->at, 0xff, (size_t)n * sizeof(*it->at));
    if (n < x->replicas_n) {
        return shrink(p, i, it);
    }
    if (p->new_n && c->goal == KBALANCE_EVEN && !stays) {
        confine_to_new(p, it);
        return true;
    }
    int32_t kept = 0, fenced = 0;
    for (int32_t k = 0; k < x->replicas_n; k++) {
        int32_t b = x->replicas[k];
        if (stays || !c->brokers[b].is_leaving) {
            if (c->brokers[b].is_fenced && c->goal != KBALANCE_EVEN) {
                fenced++;
            } else if (!stays && !p->replicas.is_open[b]) {
                return refuse(p, KBALANCE_NOT_OPEN, i, b);
            }
            it->at[kept++] = b;
        }
    }
    it->fixed_n = stays || c->goal != KBALANCE_EVEN || c->keeps_replicas ? kept : 0;
    return stays || n - fenced <= p->replicas.open_n || refuse(p, KBALANCE_FEW_BROKERS, i, -1);
}

// ---- the searches

static bool is_even(const struct klayout *l, const int32_t *counts)
{
    int32_t least = INT32_MAX, most = 0;
    for (int32_t i = 0; i < l->open_n; i++) {
        least = counts[l->open[i]] < least ? counts[l->open[i]] : least;
        most = counts[l->open[i]] > most ? counts[l->open[i]] : most;
    }
    return most - 1 <= least;
}

static void even_counts(struct klayout *l)
{
    klayout_init(l);
    klayout_seat(l);
    for (int32_t t = 0; t < l->topics_n; t++) {
        l->work = TOPIC_WORK + 2 * (int64_t)WORK * (l->first[t + 1] - l->first[t]) / l->items_n;
        if (!is_even(l, klayout_cells(l, t))) {
            klayout_level(l, t);
        }
        if (!is_even(l, klayout_cells(l, t))) {
            klayout_cancel_cycles(l, t);
        }
    }
    l->work = WORK;
    klayout_level(l, -1);
    l->work = WORK;
    klayout_cancel_cycles(l, -1);
}

// A fenced broker does not become the preferred leader.
static void omit_fenced(struct planner *p, struct kitem *leader)
{
    int32_t *among = new_ints(&p->scratch, leader->among_n), n = 0;
    for (int32_t k = 0; k < leader->among_n; k++) {
        among[n] = leader->among[k];
        n += !p->c->brokers[among[n]].is_fenced;
    }
    leader->among = among;
    leader->among_n = n;
}

// A drain or a new factor chooses a leader only where the present one goes.
static void even_leaders(struct planner *p)
{
    struct klayout *l = &p->leaders;
    int32_t *at = new_ints(&p->scratch, l->items_n), *rack = new_ints(&p->scratch, l->brokers_n);
    for (int32_t b = 0; b < l->brokers_n; b++) {
        rack[b] = b;
    }
    l->rack = rack;
    l->items = arena_alloc(&p->scratch, (size_t)l->items_n * sizeof(*l->items));
    for (int32_t i = 0; i < l->items_n; i++) {
        const struct kitem *r = &p->replicas.items[i];
        bool is_kept = kbalance_has(r->at, r->at_n, r->from[0]);
        bool is_free = p->c->goal == KBALANCE_EVEN && !is_left_alone(p, &p->c->partitions[i]) &&
                       !p->c->brokers[r->from[0]].is_fenced;
        at[i] = is_kept ? r->from[0] : -1;
        l->items[i] = (struct kitem){.at = &at[i],
                                     .at_n = 1,
                                     .from = r->from,
                                     .from_n = 1,
                                     .among = r->at,
                                     .among_n = r->at_n,
                                     .fixed_n = is_kept && !is_free,
                                     .topic = r->topic,
                                     .bytes = r->bytes};
        if (!is_kept || (is_free && p->new_n)) {
            omit_fenced(p, &l->items[i]);
        }
    }
    even_counts(l);
}

// ---- the plan

// The leader comes first, then the replicas that stay in their order, and then the new ones.
static void add_move(struct planner *p, int32_t i, struct arena *a)
{
    const struct kbalance_partition *x = &p->c->partitions[i];
    const struct kitem *it = &p->replicas.items[i];
    int32_t leader = p->leaders.items[i].at[0], copies = 0, n = 0;
    for (int32_t k = 0; k < it->at_n; k++) {
        copies += !kbalance_has(x->replicas, x->replicas_n, it->at[k]);
    }
    if (!copies && it->at_n == x->replicas_n && leader == x->replicas[0]) {
        return;
    }
    int32_t *to = new_ints(a, it->at_n);
    to[n++] = leader;
    for (int32_t k = 0; k < x->replicas_n + it->at_n; k++) {
        int32_t b = k < x->replicas_n ? x->replicas[k] : it->at[k - x->replicas_n];
        if (kbalance_has(it->at, it->at_n, b) && !kbalance_has(to, n, b)) {
            to[n++] = b;
        }
    }
    p->plan.moves[p->plan.moves_n++] = (struct kbalance_move){i, n, to, copies};
}

static int32_t count_racks(const struct kbalance_cluster *c, const int32_t *brokers, int32_t n)
{
    int32_t racks = 0;
    for (int32_t i = 0; i < n; i++) {
        bool is_new = c->brokers[brokers[i]].rack >= 0;
        for (int32_t k = 0; k < i && is_new; k++) {
            is_new = c->brokers[brokers[k]].rack != c->brokers[brokers[i]].rack;
        }
        racks += is_new;
    }
    return racks;
}

static bool check_plan(struct planner *p)
{
    const struct kbalance_cluster *c = p->c;
    for (int32_t i = 0; i < p->plan.moves_n && c->goal == KBALANCE_DRAIN; i++) {
        const struct kbalance_move *m = &p->plan.moves[i];
        const struct kbalance_partition *x = &c->partitions[m->partition];
        int32_t racks = count_racks(c, m->replicas, m->replicas_n);
        if (!c->ignores_racks && racks && racks < count_racks(c, x->replicas, x->replicas_n)) {
            return refuse(p, KBALANCE_FEWER_RACKS, m->partition, -1);
        }
    }
    for (int32_t b = 0; b < c->brokers_n; b++) {
        int64_t growth = p->plan.after[b].bytes - p->plan.before[b].bytes;
        if (c->brokers[b].free_bytes >= 0 && growth > c->brokers[b].free_bytes) {
            return refuse(p, KBALANCE_NO_ROOM, -1, b);
        }
    }
    return true;
}

static void write_plan(struct planner *p, struct arena *a)
{
    const struct kbalance_cluster *c = p->c;
    p->plan.moves = arena_alloc(a, (size_t)c->partitions_n * sizeof(*p->plan.moves));
    for (int32_t i = 0; i < c->partitions_n; i++) {
        const struct kbalance_partition *x = &c->partitions[i];
        p->plan.before[x->replicas[0]].leaders++;
        for (int32_t k = 0; k < x->replicas_n; k++) {
            p->plan.before[x->replicas[k]].replicas++;
            p->plan.before[x->replicas[k]].bytes += x->bytes;
        }
        add_move(p, i, a);
    }
    for (int32_t b = 0; b < c->brokers_n; b++) {
        p->plan.after[b] = (struct kbalance_load){p->replicas.totals[b], p->leaders.totals[b],
                                                  p->replicas.bytes[b]};
    }
}

static bool read_cluster(struct planner *p)
{
    const struct kbalance_cluster *c = p->c;
    struct klayout *l = &p->replicas;
    l->brokers_n = c->brokers_n;
    l->items_n = c->partitions_n;
    l->topics_n = c->partitions[c->partitions_n - 1].topic + 1;
    if (l->brokers_n > KBALANCE_BROKERS_MAX ||
        (int64_t)l->brokers_n * l->topics_n > KBALANCE_CELLS_MAX) {
        return refuse(p, KBALANCE_TOO_LARGE, -1, -1);
    }
    l->items = arena_alloc(&p->scratch, (size_t)l->items_n * sizeof(*l->items));
    bool ok = read_brokers(p);
    for (int32_t i = 0; i < l->items_n && ok; i++) {
        int32_t step = c->partitions[i].topic - (i ? c->partitions[i - 1].topic : -1);
        must(step == 1 || (step == 0 && i > 0));
        must(c->partitions[i].replicas_n > 0);
        ok = read_partition(p, i, &l->items[i]);
    }
    return ok;
}

struct kbalance_plan kbalance_plan(const struct kbalance_cluster *c, struct arena *a)
{
    must(c->goal != KBALANCE_FACTOR || c->factor > 0);
    size_t loads = (size_t)c->brokers_n * sizeof(struct kbalance_load);
    struct planner p = {
        .c = c, .plan = {.before = arena_zalloc(a, loads), .after = arena_zalloc(a, loads)}};
    if (c->partitions_n && read_cluster(&p)) {
        p.leaders = p.replicas;
        even_counts(&p.replicas);
        p.replicas.work = 2 * (int64_t)WORK;
        klayout_even_bytes(&p.replicas, c->tolerance_percent, c->tolerance_bytes);
        even_leaders(&p);
        write_plan(&p, a);
        check_plan(&p);
        klayout_fini(&p.replicas);
        klayout_fini(&p.leaders);
    }
    arena_fini(&p.scratch);
    return p.plan;
}
