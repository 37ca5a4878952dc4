// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/backup/backups.h"

#include <stdio.h>

#include "broker/replication/backup/refill.h"
#include "broker/replication/backup/view.h"

enum {
    VISIT_MIN_MS = 20,
    VISIT_MAX_MS = 1000,
    MEMORY_SHARE = 8, // one part in so many of remote.log.transfer.memory.bytes
    SLOT_MIN_BYTES = 1 << 20,
    SLOT_MAX_BYTES = 32 << 20,
    SLOTS_MIN = 2, // one for refills, and one for restores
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

static void visit(void *owner)
{
    struct kbackups *all = owner;
    if (kloop_is_stopping(all->loop)) {
        return;
    }
    struct kreplica *p;
    TAILQ_FOREACH (p, &all->replicas->all, link) {
        kbackup_refill_tick(all, p);
        if (!p->backup.behind_since.ns || !kreplica_has_backup(p)) {
            p->backup = (struct kreplica_backup){.behind_since = all->env->now};
        }
    }
    int64_t ms = all->set->remote_backup_ms < 0 ? VISIT_MAX_MS : all->set->remote_backup_ms / 8;
    kloop_after(all->loop, &all->timer, clamp(ms, VISIT_MIN_MS, VISIT_MAX_MS));
}

void kbackups_visit_soon(struct kbackups *all)
{
    kloop_after(all->loop, &all->timer, VISIT_MIN_MS);
}

void kbackups_init(struct kbackups *all)
{
    ktimer_init(&all->timer, visit, all);
    kextender_init(all);
    if (all->remote->bucket) {
        kbackups_visit_soon(all);
    }
}

void kbackups_fini(struct kbackups *all)
{
    kextender_fini(all);
    must(!all->slots_used);
}

struct kbackup_view kbackup_view_of(const struct kreplica *p)
{
    const struct kremote *r = p->rm->remote;
    const struct kreplica_backup *b = &p->backup;
    if (!r->bucket || r->set->remote_backup_ms < 0 || p->state != KREPLICA_OPEN ||
        p->core.role != KPART_LEADER || !kreplica_has_backup(p)) {
        return (struct kbackup_view){0};
    }
    bool lags = (b->is_behind || p->core.high_watermark > b->end) && b->behind_since.ns;
    return (struct kbackup_view){.is_kept = true,
                                 .lag_ms = lags ? mono_diff_ms(r->env->now, b->behind_since) : 0,
                                 .bytes = b->bytes,
                                 .trouble = lags && *r->backup_trouble ? r->backup_trouble : NULL};
}

// A failure that the next attempt mends within the permitted lag concerns nobody.
void kbackups_find(const struct kreplicas *rm, struct kfindings *to)
{
    const struct kreplica *p, *first = NULL;
    int32_t n = 0;
    TAILQ_FOREACH (p, &rm->all, link) {
        struct kbackup_view v = kbackup_view_of(p);
        kbackup_refill_find(p, to);
        if (v.trouble && v.lag_ms > rm->set->remote_backup_ms && !n++) {
            first = p;
        }
    }
    if (first) {
        char others[40] = "";
        if (n > 1) {
            snprintf(others, sizeof(others), " and of %d more", n - 1);
        }
        kfindings_add(to, "backup_behind", KFINDING_DEGRADED,
                      "the backup of %.*s-%d%s is behind by more than "
                      "remote.log.backup.max.lag.ms; broker %d retries. %s",
                      SLICE_ARG(first->topic->image->name), first->index, others, rm->self,
                      kbackup_view_of(first).trouble);
    }
}
