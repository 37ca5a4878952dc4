// SPDX-License-Identifier: Apache-2.0
//
// The causes that take certain replicas away: a lost broker or disk, a slow broker, a full disk,
// and a rack with too many replicas of a partition. Each picks the replicas, and a drain of the
// balancer finds their new brokers. For that, a picked replica stands on a spare broker that is
// leaving, so its own broker keeps the others.
#include <stdlib.h>

#include "base/must.h"
#include "broker/operate/heal/planner.h"

enum {
    PICKS_MAX = 8,     // of one partition at a time
    LOST_PERCENT = 95, // a lost replica is worth a fuller disk
    PASSES = 3,        // each leaves out the brokers that lack room for what the last one refused
    WORTH_OF_DISK = 10000 // a replica smaller than this part of its disk does not relieve it
};

static const char no_room[] =
    "no other broker has room for the replicas; add a broker, or make room";

struct eviction {
    struct kheal_planner *p;
    struct kheal_balance balance;
    int64_t percent;
    bool is_urgent;  // a copy matters more than the spread over racks
    int64_t *rooms;  // of each broker; negative: it takes no replicas
    const char *why; // a replica that the cause wants to move has to stay
};

static struct eviction begin(struct kheal_planner *p, bool is_urgent)
{
    int64_t percent = p->c->conf.disk_percent - KHEAL_DISK_MARGIN;
    percent = is_urgent && percent < LOST_PERCENT ? LOST_PERCENT : percent;
    struct eviction e = {.p = p,
                         .balance = kheal_balance_of(p, KBALANCE_DRAIN, percent, PICKS_MAX),
                         .percent = percent,
                         .is_urgent = is_urgent,
                         .rooms = arena_alloc(p->mem, (size_t)p->c->brokers_n * sizeof(*e.rooms))};
    for (int32_t b = 0; b < p->c->brokers_n; b++) {
        e.rooms[b] = kheal_room(p, b, percent);
    }
    return e;
}

// The brokers without a replica of the partition that have so much room, up to PICKS_MAX.
static int32_t count_takers(const struct eviction *e, const struct kheal_partition *x,
                            int64_t bytes)
{
    int32_t n = 0;
    for (int32_t b = 0; b < e->p->c->brokers_n && n < PICKS_MAX; b++) {
        n += e->rooms[b] >= bytes && !kheal_replica_at(x, b);
    }
    return n;
}

static int32_t count_picks(const struct eviction *e, int32_t partition)
{
    const struct kbalance_partition *x = &e->balance.partitions[partition];
    int32_t n = 0;
    for (int32_t k = 0; k < x->replicas_n; k++) {
        n += x->replicas[k] >= e->p->c->brokers_n;
    }
    return n;
}

// The partition is not moving. False: no broker is left that could take the replica.
static bool pick(struct eviction *e, int32_t partition, int32_t place)
{
    const struct kheal_partition *x = &e->p->c->partitions[partition];
    struct kbalance_partition *to = &e->balance.partitions[partition];
    int32_t picked = count_picks(e, partition);
    if (picked >= count_takers(e, x, x->bytes)) {
        e->why = picked < count_takers(e, x, 0)
                     ? no_room
                     : "no other broker can take the replicas; add a broker, or make room";
        return false;
    }
    ((int32_t *)(uintptr_t)to->replicas)[place] = e->p->c->brokers_n + picked;
    to->is_pinned = false;
    return true;
}

// ---- the moves

static int32_t count_racks(const struct kheal_planner *p, const int32_t *brokers, int32_t n)
{
    int32_t racks = 0;
    for (int32_t i = 0; i < n; i++) {
        bool is_new = p->brokers[brokers[i]].rack >= 0;
        for (int32_t k = 0; k < i && is_new; k++) {
            is_new = p->brokers[brokers[k]].rack != p->brokers[brokers[i]].rack;
        }
        racks += is_new;
    }
    return racks;
}

static bool is_rack_down(const struct kheal_planner *p, int32_t rack)
{
    bool is = rack >= 0;
    for (int32_t b = 0; b < p->c->brokers_n; b++) {
        is &= p->brokers[b].rack != rack || !p->brokers[b].is_up;
    }
    return is;
}

// While a whole rack is down, it is more likely cut off than destroyed.
static bool keeps_racks(struct eviction *e, const struct kheal_move *m)
{
    const struct kheal_planner *p = e->p;
    const struct kheal_partition *x = &p->c->partitions[m->partition];
    int32_t *before = arena_alloc(p->mem, (size_t)x->replicas_n * sizeof(*before));
    for (int32_t k = 0; k < x->replicas_n; k++) {
        before[k] = x->replicas[k].broker;
    }
    if (!p->has_racks ||
        count_racks(p, m->replicas, m->replicas_n) >= count_racks(p, before, x->replicas_n)) {
        return true;
    }
    bool may = e->is_urgent;
    for (int32_t k = 0; k < x->replicas_n; k++) {
        may &= !is_rack_down(p, p->brokers[before[k]].rack);
    }
    if (!may) {
        e->why = "the partitions would be in fewer racks; start or add a broker in that rack";
    }
    return may;
}

static bool copies(const struct kheal_partition *x, const struct kheal_move *m)
{
    bool does = false;
    for (int32_t k = 0; k < m->replicas_n; k++) {
        does |= !kheal_replica_at(x, m->replicas[k]);
    }
    return does;
}

// The balancer does not know of room. It refuses all moves if one partition has too few brokers.
static void close_below(struct eviction *e, int64_t bytes)
{
    const struct kheal_cluster *c = e->p->c;
    for (int32_t b = 0; b < c->brokers_n; b++) {
        e->rooms[b] = e->rooms[b] < bytes ? -1 : e->rooms[b];
        e->balance.brokers[b].is_down = e->balance.brokers[b].is_fenced = e->rooms[b] < 0;
    }
    for (int32_t i = 0; i < c->partitions_n; i++) {
        struct kbalance_partition *x = &e->balance.partitions[i];
        if (!x->is_pinned && count_picks(e, i) > count_takers(e, &c->partitions[i], 0)) {
            *x = kheal_pinned(e->p->mem, &c->partitions[i]);
        }
    }
}

// Returns whether another pass may find moves.
static bool run_pass(struct eviction *e, struct kheal_remedy *to)
{
    struct kheal_planner *p = e->p;
    struct kbalance_plan plan = kbalance_plan(&e->balance.cluster, p->mem);
    int64_t refused = INT64_MAX; // the least bytes
    if (plan.refusal == KBALANCE_TOO_LARGE) {
        e->why = "the cluster is too large for the planner";
    }
    to->moves = arena_alloc(p->mem, (size_t)plan.moves_n * sizeof(*to->moves));
    for (const struct kbalance_move *m = plan.moves; m < plan.moves + plan.moves_n; m++) {
        struct kheal_move move = {m->partition, m->replicas_n, m->replicas};
        must(m->replicas_n == p->c->partitions[m->partition].replicas_n);
        if (!copies(&p->c->partitions[m->partition], &move) || !keeps_racks(e, &move)) {
            continue;
        }
        if (kheal_reserve(p, &move, e->percent)) {
            to->moves[to->moves_n++] = move;
        } else {
            int64_t bytes = p->c->partitions[m->partition].bytes;
            e->why = no_room;
            refused = bytes < refused ? bytes : refused;
        }
    }
    if (to->moves_n || refused == INT64_MAX) {
        return false;
    }
    close_below(e, refused);
    return true;
}

static struct kheal_remedy finish(struct eviction *e, int32_t broker, const char *reason)
{
    struct kheal_remedy to = {.broker = broker, .reason = reason};
    bool has_any = false;
    for (int32_t i = 0; i < e->p->c->partitions_n; i++) {
        has_any |= !e->balance.partitions[i].is_pinned;
    }
    for (int pass = 0; has_any && pass < PASSES && run_pass(e, &to); pass++) {
    }
    if (!to.moves_n && e->why) {
        kheal_obstruct(e->p, reason, e->why);
    }
    return to;
}

// ---- a lost broker or disk

bool kheal_is_lost(const struct kheal_planner *p, const struct kheal_replica *r)
{
    const struct kheal_standing *s = &p->brokers[r->broker];
    return s->is_gone || (r->is_offline && s->has_lost_disk);
}

static const char *say_lost(const struct kheal_planner *p, int32_t b)
{
    const struct kheal_broker *x = &p->c->brokers[b];
    const char *time = kheal_duration(p->mem, p->c->conf.delay_ms);
    bool has_stayed_down =
        x->watch.epoch < 0 && p->c->now_ms - x->watch.changed_at >= p->c->conf.delay_ms;
    return arena_fmt(p->mem, "broker %d has %s for %s", x->id,
                     !p->brokers[b].is_gone ? "had a failed disk"
                     : has_stayed_down      ? "been down"
                                            : "kept failing",
                     time);
}

static int32_t count_in_sync(const struct kheal_partition *x)
{
    int32_t n = 0;
    for (int32_t k = 0; k < x->replicas_n; k++) {
        n += x->replicas[k].is_in_sync;
    }
    return n;
}

// The partitions with a single copy come first.
static void put_endangered_first(const struct kheal_planner *p, struct kheal_remedy *r)
{
    for (int32_t i = 0, n = 0; i < r->moves_n; i++) {
        struct kheal_move m = r->moves[i];
        if (count_in_sync(&p->c->partitions[m.partition]) == 1) {
            r->moves[i] = r->moves[n];
            r->moves[n++] = m;
        }
    }
}

struct kheal_remedy kheal_replace_lost(struct kheal_planner *p)
{
    const struct kheal_cluster *c = p->c;
    int32_t first = -1;
    for (int32_t b = c->brokers_n - 1; b >= 0; b--) {
        const struct kheal_standing *s = &p->brokers[b];
        first = s->replicas && (s->is_gone || s->has_lost_disk) ? b : first;
    }
    if (first < 0) {
        return (struct kheal_remedy){0};
    }
    struct eviction e = begin(p, true);
    int32_t picked = -1;
    for (int32_t i = 0; i < c->partitions_n; i++) {
        const struct kheal_partition *x = &c->partitions[i];
        // Without a leader, a lost replica may have the only copy, and there is none to copy from.
        for (int32_t k = 0; x->leader >= 0 && x->bytes >= 0 && k < x->replicas_n; k++) {
            if (kheal_is_lost(p, &x->replicas[k]) && !kheal_is_moving(x) && pick(&e, i, k)) {
                picked = picked < 0 ? x->replicas[k].broker : picked;
            }
        }
    }
    first = picked < 0 ? first : picked;
    struct kheal_remedy r = finish(&e, first, say_lost(p, first));
    put_endangered_first(p, &r);
    return r;
}

// ---- a slow broker

// Its replica may have fallen out of the ISR, but the others must be in it.
static bool can_leave(const struct kheal_partition *x, const struct kheal_replica *r)
{
    return r && x->leader >= 0 && x->bytes >= 0 && !kheal_is_moving(x) &&
           count_in_sync(x) + !r->is_in_sync == x->replicas_n;
}

struct kheal_remedy kheal_vacate_slow(struct kheal_planner *p)
{
    const struct kheal_cluster *c = p->c;
    struct kheal_remedy r = {0};
    for (int32_t b = 0; b < c->brokers_n && !r.moves_n; b++) {
        if (!kheal_may_lose_replicas(p, b) || !p->brokers[b].replicas) {
            continue;
        }
        struct eviction e = begin(p, false);
        for (int32_t i = 0; i < c->partitions_n; i++) {
            const struct kheal_partition *x = &c->partitions[i];
            const struct kheal_replica *at = kheal_replica_at(x, b);
            if (can_leave(x, at)) {
                pick(&e, i, (int32_t)(at - x->replicas));
            }
        }
        r = finish(&e, b,
                   arena_fmt(p->mem, "broker %d has been slow for %s", c->brokers[b].id,
                             kheal_duration(p->mem, c->conf.delay_ms)));
    }
    return r;
}

// ---- a full disk

struct candidate {
    int64_t bytes;
    int32_t partition, place;
};

static int largest_first(const void *x, const void *y)
{
    const struct candidate *a = x, *b = y;
    return a->bytes != b->bytes ? (a->bytes < b->bytes) - (a->bytes > b->bytes)
                                : a->partition - b->partition;
}

// Picks the largest replicas of a disk. Returns whether there is one.
static bool pick_largest(struct eviction *e, int32_t b, int32_t disk, struct candidate *all)
{
    const struct kheal_cluster *c = e->p->c;
    const struct kheal_disk *d = &c->brokers[b].disks[disk];
    size_t n = 0;
    for (int32_t i = 0; i < c->partitions_n; i++) {
        const struct kheal_partition *x = &c->partitions[i];
        const struct kheal_replica *at = kheal_replica_at(x, b);
        if (can_leave(x, at) && at->disk == disk && x->bytes > d->total / WORTH_OF_DISK) {
            all[n++] = (struct candidate){x->bytes, i, (int32_t)(at - x->replicas)};
        }
    }
    qsort(all, n, sizeof(*all), largest_first);
    int64_t excess =
        d->total / 100 * (100 - e->percent) - d->free - c->brokers[b].watch.load.leaving_bytes;
    bool has_any = false;
    for (size_t i = 0; i < n && excess > 0; i++) {
        if (pick(e, all[i].partition, all[i].place)) {
            excess -= all[i].bytes;
            has_any = true;
        }
    }
    return has_any;
}

struct kheal_remedy kheal_relieve_disk(struct kheal_planner *p)
{
    enum { PLANS_MAX = 4 }; // of the balancer in one round
    const struct kheal_cluster *c = p->c;
    struct kheal_remedy r = {0};
    struct eviction e = {0};
    struct candidate *all = NULL;
    for (int32_t b = 0, plans = 0; b < c->brokers_n; b++) {
        for (int32_t i = 0; i < c->brokers[b].disks_n && !r.moves_n && plans < PLANS_MAX; i++) {
            if (!kheal_is_full(&c->conf, &c->brokers[b].disks[i]) || !p->brokers[b].replicas) {
                continue;
            }
            all = all ? all : arena_alloc(p->mem, (size_t)c->partitions_n * sizeof(*all));
            e = e.p ? e : begin(p, false);
            e.why = NULL;
            bool has_picked = pick_largest(&e, b, i, all);
            r = finish(&e, b,
                       arena_fmt(p->mem, "a disk of broker %d is more than %d %% full",
                                 c->brokers[b].id, (int)c->conf.disk_percent));
            plans += has_picked;
            e.p = has_picked ? NULL : p;
        }
    }
    return r;
}

void kheal_note_leaving(struct kheal_planner *p)
{
    const struct kheal_cluster *c = p->c;
    int64_t *bytes = arena_zalloc(p->mem, (size_t)c->brokers_n * sizeof(*bytes));
    for (const struct kheal_partition *x = c->partitions; x < c->partitions + c->partitions_n;
         x++) {
        for (const struct kheal_replica *r = x->replicas; r < x->replicas + x->replicas_n; r++) {
            bytes[r->broker] +=
                kheal_leaves(x, r) && kheal_is_on_full_disk(c, r) ? kheal_bounded(x->bytes) : 0;
        }
    }
    for (int32_t b = 0; b < c->brokers_n; b++) {
        struct kheal_load *load = &c->brokers[b].watch.load;
        if (bytes[b] >= load->leaving_bytes ||
            c->now_ms - load->leaving_at >= KHEAL_SHOWN_ROUNDS * c->conf.interval_ms) {
            load->leaving_bytes = bytes[b];
            load->leaving_at = c->now_ms;
        }
    }
}

// ---- racks

static int32_t count_in_rack(const struct kheal_planner *p, const struct kheal_partition *x,
                             int32_t rack)
{
    int32_t n = 0;
    for (int32_t k = 0; k < x->replicas_n; k++) {
        n += p->brokers[x->replicas[k].broker].rack == rack;
    }
    return n;
}

// Returns the place of a follower whose rack has two replicas more than that of an open broker, or
// -1. Of several, the one on the broker with the most replicas goes.
static int32_t find_crowded(const struct kheal_planner *p, const struct kheal_partition *x)
{
    int32_t best = -1, most = 1;
    for (int32_t k = 1; k < x->replicas_n; k++) {
        const struct kheal_standing *s = &p->brokers[x->replicas[k].broker];
        int32_t n = s->rack < 0 ? 0 : count_in_rack(p, x, s->rack);
        if (n > most || (n == most && best >= 0 &&
                         s->replicas > p->brokers[x->replicas[best].broker].replicas)) {
            best = k;
            most = n;
        }
    }
    int64_t percent = p->c->conf.disk_percent - KHEAL_DISK_MARGIN;
    for (int32_t b = 0; b < p->c->brokers_n && best >= 0; b++) {
        if (!kheal_replica_at(x, b) && count_in_rack(p, x, p->brokers[b].rack) + 1 < most &&
            kheal_room(p, b, percent) >= x->bytes) {
            return best;
        }
    }
    return -1;
}

struct kheal_remedy kheal_spread_racks(struct kheal_planner *p)
{
    const struct kheal_cluster *c = p->c;
    struct eviction e = {0};
    for (int32_t i = 0; i < c->partitions_n && p->has_racks; i++) {
        int32_t place =
            kheal_is_settled(&c->partitions[i]) ? find_crowded(p, &c->partitions[i]) : -1;
        if (place >= 0) {
            e = e.p ? e : begin(p, false);
            pick(&e, i, place);
        }
    }
    if (!e.p) {
        return (struct kheal_remedy){0};
    }
    return finish(&e, -1, "partitions have more replicas in one rack than they need to");
}
