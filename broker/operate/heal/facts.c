// SPDX-License-Identifier: Apache-2.0
//
// The questions about brokers and partitions that all causes ask.
#include "broker/operate/heal/planner.h"

enum { TOLERANCE_PERCENT = 10, TOLERANCE_BYTES = 100 << 20 }; // as `reeve kafka balance` has them

const char *kheal_duration(struct arena *a, int64_t ms)
{
    long long s = ms / 1000;
    return s < 120    ? arena_fmt(a, "%lld s", s)
           : s < 7200 ? arena_fmt(a, "%lld minutes", s / 60)
                      : arena_fmt(a, "%lld hours", s / 3600);
}

bool kheal_is_moving(const struct kheal_partition *x)
{
    bool is = x->target != NULL || x->elects;
    for (int32_t k = 0; k < x->replicas_n; k++) {
        is |= x->replicas[k].is_added || x->replicas[k].is_removed;
    }
    return is;
}

bool kheal_is_settled(const struct kheal_partition *x)
{
    bool is = x->leader >= 0 && x->bytes >= 0 && !kheal_is_moving(x);
    for (int32_t k = 0; k < x->replicas_n; k++) {
        is &= x->replicas[k].is_in_sync;
    }
    return is;
}

const struct kheal_replica *kheal_replica_at(const struct kheal_partition *x, int32_t broker)
{
    for (int32_t k = 0; k < x->replicas_n; k++) {
        if (x->replicas[k].broker == broker) {
            return &x->replicas[k];
        }
    }
    return NULL;
}

bool kheal_leaves(const struct kheal_partition *x, const struct kheal_replica *r)
{
    bool does = x->target != NULL;
    for (int32_t k = 0; does && k < x->target_n; k++) {
        does = x->target[k] != r->broker;
    }
    return does;
}

bool kheal_is_on_full_disk(const struct kheal_cluster *c, const struct kheal_replica *r)
{
    return r->disk >= 0 && r->disk < c->brokers[r->broker].disks_n &&
           kheal_is_full(&c->conf, &c->brokers[r->broker].disks[r->disk]);
}

bool kheal_may_lead(const struct kheal_planner *p, int32_t broker)
{
    const struct kheal_broker *b = &p->c->brokers[broker];
    return p->brokers[broker].is_up && !p->brokers[broker].is_gone && b->report == KHEAL_REPORTED &&
           b->record.role != KHEAL_SLOW;
}

// The broker chooses the directory of a new replica, so each open one must have the room.
int64_t kheal_room(const struct kheal_planner *p, int32_t broker, int64_t percent)
{
    const struct kheal_broker *b = &p->c->brokers[broker];
    if (!kheal_may_lead(p, broker) || b->is_cordoned || b->record.role == KHEAL_DRAINED ||
        p->brokers[broker].has_offline || p->c->now_ms < b->watch.load.shunned_until) {
        return -1;
    }
    int64_t room = INT64_MAX / 2;
    bool has_disk = false;
    for (const struct kheal_disk *d = b->disks; d < b->disks + b->disks_n; d++) {
        has_disk |= d->is_open;
        if (d->is_open && d->total > 0 && d->free >= 0) {
            int64_t left = d->free - d->total / 100 * (100 - percent);
            room = left < room ? left : room;
        }
    }
    return has_disk ? room - p->brokers[broker].growth : -1;
}

bool kheal_reserve(struct kheal_planner *p, const struct kheal_move *m, int64_t percent)
{
    const struct kheal_partition *x = &p->c->partitions[m->partition];
    for (int32_t k = 0; k < m->replicas_n; k++) {
        if (!kheal_replica_at(x, m->replicas[k]) &&
            kheal_room(p, m->replicas[k], percent) < x->bytes) {
            return false;
        }
    }
    for (int32_t k = 0; k < m->replicas_n; k++) {
        p->brokers[m->replicas[k]].growth += kheal_replica_at(x, m->replicas[k]) ? 0 : x->bytes;
    }
    return true;
}

void kheal_obstruct(struct kheal_planner *p, const char *reason, const char *why)
{
    if (!p->obstacle) {
        p->obstacle = arena_fmt(p->mem, "%s, but %s", reason, why);
    }
}

struct kbalance_partition kheal_pinned(struct arena *mem, const struct kheal_partition *x)
{
    int32_t *ids = arena_alloc(mem, (size_t)x->replicas_n * sizeof(*ids)), n = 0;
    for (int32_t k = 0; k < x->replicas_n; k++) {
        if (!x->replicas[k].is_removed || (!n && k == x->replicas_n - 1)) {
            ids[n++] = x->replicas[k].broker;
        }
    }
    int64_t bytes = kheal_bounded(x->bytes);
    return (struct kbalance_partition){
        .topic = x->topic, .replicas = ids, .replicas_n = n, .bytes = bytes, .is_pinned = true};
}

struct kheal_balance kheal_balance_of(const struct kheal_planner *p, enum kbalance_goal goal,
                                      int64_t percent, int32_t spare)
{
    const struct kheal_cluster *c = p->c;
    int32_t n = c->brokers_n + spare;
    struct kheal_balance to = {
        .brokers = arena_alloc(p->mem, (size_t)n * sizeof(*to.brokers)),
        .partitions = arena_alloc(p->mem, (size_t)c->partitions_n * sizeof(*to.partitions))};
    for (int32_t b = 0; b < n; b++) {
        bool is_real = b < c->brokers_n, is_closed = is_real && kheal_room(p, b, percent) < 0;
        to.brokers[b] =
            (struct kbalance_broker){.id = b,
                                     .rack = is_real && p->has_racks ? p->brokers[b].rack : -1,
                                     .free_bytes = -1,
                                     .is_down = is_closed,
                                     .is_fenced = is_closed,
                                     .is_leaving = !is_real};
    }
    for (int32_t i = 0; i < c->partitions_n; i++) {
        to.partitions[i] = kheal_pinned(p->mem, &c->partitions[i]);
    }
    to.cluster = (struct kbalance_cluster){.goal = goal,
                                           .brokers = to.brokers,
                                           .brokers_n = n,
                                           .partitions = to.partitions,
                                           .partitions_n = c->partitions_n,
                                           .tolerance_percent = TOLERANCE_PERCENT,
                                           .tolerance_bytes = TOLERANCE_BYTES,
                                           .ignores_racks = true};
    return to;
}
