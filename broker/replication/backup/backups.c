// SPDX-License-Identifier: Apache-2.0
//
// A timer visits all replicas, so that appends cost the backups nothing but a comparison.
#include "broker/replication/backup/backups.h"

#include "broker/replication/backup/backup.h"
#include "broker/replication/backup/refill.h"
#include "broker/replication/backup/view.h"

enum {
    VISIT_MIN_MS = 20,
    VISIT_MAX_MS = 1000,
    MEMORY_SHARE = 8, // one part in so many of remote.log.transfer.memory.bytes
    SLOT_MIN_BYTES = 1 << 20,
    SLOT_MAX_BYTES = 32 << 20,
    SLOTS_MIN = 2, // one for backups, and one for restores
    SLOTS_MAX = 8  // so that threads remain for the owner of the prefix
};

static int64_t clamp(int64_t n, int64_t least, int64_t most)
{
    return n < least ? least : n > most ? most : n;
}

int64_t kbackups_slots(const struct kbackups *all)
{
    return clamp(all->set->remote_memory_bytes / MEMORY_SHARE / SLOT_MIN_BYTES, SLOTS_MIN,
                 SLOTS_MAX);
}

int64_t kbackups_slot_bytes(const struct kbackups *all)
{
    return clamp(all->set->remote_memory_bytes / MEMORY_SHARE / SLOTS_MAX, SLOT_MIN_BYTES,
                 SLOT_MAX_BYTES);
}

static bool needs_backup(const struct kreplica *p)
{
    return p->state == KREPLICA_OPEN && p->core.role == KPART_LEADER && kreplica_has_backup(p);
}

static void drop_all(struct kbackups *all)
{
    for (struct kbackup *b = LIST_FIRST(&all->all), *next; b; b = next) {
        next = LIST_NEXT(b, link);
        kbackup_drop(b);
    }
}

static bool is_off(const struct kbackups *all)
{
    return all->set->remote_backup_ms < 0 || kloop_is_stopping(all->loop);
}

static void visit(void *owner)
{
    struct kbackups *all = owner;
    if (kloop_is_stopping(all->loop)) {
        return;
    }
    struct kreplica *p;
    TAILQ_FOREACH (p, &all->replicas->all, link) {
        kbackup_refill_tick(all, p);
        if (!is_off(all) && needs_backup(p) && !kbackup_of(p)) {
            kbackup_new(all, p);
        }
    }
    for (struct kbackup *b = LIST_FIRST(&all->all), *next; b; b = next) {
        next = LIST_NEXT(b, link);
        kbackup_tick(b);
    }
    int64_t ms = is_off(all) ? VISIT_MAX_MS : all->set->remote_backup_ms / 8;
    kloop_after(all->loop, &all->timer, clamp(ms, VISIT_MIN_MS, VISIT_MAX_MS));
}

void kbackups_visit_soon(struct kbackups *all)
{
    kloop_after(all->loop, &all->timer, VISIT_MIN_MS);
}

void kbackups_init(struct kbackups *all)
{
    LIST_INIT(&all->all);
    TAILQ_INIT(&all->waiting);
    all->rng.state = all->env->salt ^ (uint64_t)all->env->wall.ms;
    ktimer_init(&all->timer, visit, all);
    if (all->remote->bucket) {
        kbackups_visit_soon(all);
    }
}

void kbackups_fini(struct kbackups *all)
{
    drop_all(all);
    must(!all->slots_used);
}

void kbackups_run(struct kbackups *all)
{
    if (is_off(all)) {
        drop_all(all);
    }
    while (!TAILQ_EMPTY(&all->waiting) && all->slots_used < kbackups_slots(all)) {
        kbackup_work(TAILQ_FIRST(&all->waiting));
    }
}

struct kbackup_view kbackup_view_of(const struct kreplica *p)
{
    const struct kbackup *b = kbackup_of(p);
    if (!b) {
        return (struct kbackup_view){0};
    }
    int64_t lag_ms = mono_diff_ms(b->all->env->now, b->behind_since);
    return (struct kbackup_view){.is_kept = true,
                                 .lag_ms = b->is_behind ? lag_ms : 0,
                                 .bytes = b->saved.bytes,
                                 .trouble = b->trouble};
}

// A failure that the next attempt mends within the permitted lag concerns nobody.
void kbackups_find(const struct kreplicas *rm, struct kfindings *to)
{
    const struct kreplica *p;
    TAILQ_FOREACH (p, &rm->all, link) {
        struct kbackup_view v = kbackup_view_of(p);
        kbackup_refill_find(p, to);
        if (v.trouble && v.lag_ms > rm->set->remote_backup_ms) {
            kfindings_add(to, "backup_behind", KFINDING_DEGRADED,
                          "the backup of %.*s-%d is behind by more than "
                          "remote.log.backup.max.lag.ms; broker %d retries. %s",
                          SLICE_ARG(p->topic->image->name), p->index, rm->self, v.trouble);
        }
    }
}
