// SPDX-License-Identifier: Apache-2.0
//
// Moves a member of a streams group toward its target. As in a consumer group, it first gives up
// tasks in its old epoch, and gets others with the new one. Kafka: CurrentAssignmentBuilder.
//
// - A task is active in one member at most.
// - A process has a task in one thread at most, because its threads share the task's folder.
// - A task that only changes its role stays open. An active one becomes a standby in the response
//   that revokes it, and a standby runs until it can become active.
#include "broker/coordination/group/streams/streams.h"

// Returns the task in any role, or NULL.
static const struct kmodern_partition *find_any(struct kmodern_partitions s,
                                                const struct kmodern_partition *task)
{
    const struct kmodern_partition *found = NULL;
    for (enum kstreams_role role = 0; !found && role < KSTREAMS_ROLES; role++) {
        struct kmodern_partition key = kstreams_in_role(*task, role);
        found = kmodern_partitions_find(s, &key);
    }
    return found;
}

bool kstreams_holds(const struct kmodern_member *m, const struct kmodern_partition *task)
{
    return find_any(m->current.assigned, task) || find_any(m->current.revoking, task);
}

static void block(struct kmodern_partitions wanted, struct kmodern_partitions held,
                  bool *is_blocked)
{
    for (int32_t i = 0; i < held.n; i++) {
        const struct kmodern_partition *task = find_any(wanted, &held.of[i]);
        if (task) {
            is_blocked[task - wanted.of] = true;
        }
    }
}

// Returns those tasks of the target that the member lacks and can get now. Sets *waits if there are
// others.
static struct kmodern_partitions available(const struct kmodern_member *m, bool *waits)
{
    struct kgroup_coord *c = m->group->coord;
    struct kmodern_partitions wanted = kmodern_partitions_make(c, m->target.n);
    for (int32_t i = 0; i < m->target.n; i++) {
        if (!kmodern_partitions_find(m->current.assigned, &m->target.of[i])) {
            wanted.of[wanted.n++] = m->target.of[i];
        }
    }
    bool *is_blocked = arena_zalloc(&c->frame.mem, (size_t)wanted.n + 1);
    for (const struct kmodern_member *other = wanted.n ? TAILQ_FIRST(&m->group->modern->members)
                                                       : NULL;
         other; other = TAILQ_NEXT(other, link)) {
        if (other != m && other->streams &&
            slice_eq(other->streams->process, m->streams->process)) {
            block(wanted, other->current.assigned, is_blocked);
            block(wanted, other->current.revoking, is_blocked);
        }
    }
    struct kmodern_partitions free = {wanted.of, 0};
    for (int32_t i = 0; i < wanted.n; i++) {
        if (!is_blocked[i] && kmodern_is_free(m, &wanted.of[i])) {
            free.of[free.n++] = wanted.of[i];
        }
    }
    *waits = free.n < wanted.n;
    return free;
}

// Returns the tasks of `s` that `other` has, or lacks, in any role.
static struct kmodern_partitions pick(struct kgroup_coord *c, struct kmodern_partitions s,
                                      struct kmodern_partitions other, bool has)
{
    struct kmodern_partitions picked = kmodern_partitions_make(c, s.n);
    for (int32_t i = 0; i < s.n; i++) {
        if ((find_any(other, &s.of[i]) != NULL) == has) {
            picked.of[picked.n++] = s.of[i];
        }
    }
    return picked;
}

static struct kmodern_current next_of(const struct kmodern_member *m,
                                      const struct kmodern_partitions *owned)
{
    struct kgroup_coord *c = m->group->coord;
    struct kmodern_partitions has = m->current.assigned;
    struct kmodern_current next = {m->current.epoch, m->current.epoch, KMODERN_UNREVOKED,
                                   kmodern_partitions_make(c, has.n),
                                   kmodern_partitions_make(c, has.n)};
    for (int32_t i = 0; i < has.n; i++) {
        bool stays = kstreams_role_of(&has.of[i]) == KSTREAMS_ACTIVE
                         ? kmodern_partitions_find(m->target, &has.of[i]) != NULL
                         : find_any(m->target, &has.of[i]) != NULL;
        struct kmodern_partitions *to = stays ? &next.assigned : &next.revoking;
        to->of[to->n++] = has.of[i];
    }
    bool waits;
    struct kmodern_partitions granted = available(m, &waits);
    if (kmodern_owns_any(owned, next.revoking)) {
        next.assigned =
            kmodern_partitions_join(c, next.assigned, pick(c, granted, next.revoking, true));
        return next;
    }
    next.epoch = m->group->modern->assignment_epoch;
    next.state = waits ? KMODERN_UNRELEASED : KMODERN_STABLE;
    next.revoking.n = 0;
    for (int32_t i = 0; i < granted.n; i++) {
        granted.of[i].epoch = next.epoch;
    }
    next.assigned = kmodern_partitions_join(c, pick(c, next.assigned, granted, false), granted);
    return next;
}

bool kstreams_reconcile(struct kmodern_member *m, const struct kmodern_partitions *owned)
{
    bool is_revoking =
        m->current.state == KMODERN_UNREVOKED && kmodern_owns_any(owned, m->current.revoking);
    if (is_revoking || kmodern_is_reconciled(m)) {
        return false;
    }
    struct kmodern_current next = next_of(m, owned);
    return kmodern_advance(m, &next);
}
