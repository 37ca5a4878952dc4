// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/controller/reports.h"

#include "broker/replication/replica/manager.h"

enum {
    REPORT_PAUSE_MS = 20,       // changes within this time share a report, which lists all replicas
    REPORT_BYTES_PER_MS = 1000, // a large report makes that time longer
    REPORT_NUMBERS_BYTES = 30   // of a replica, beside the name of its topic
};

// Copies the reports to `to`, unless it is NULL, and returns their number.
static int32_t collect(const struct kreplicas *rm, struct kcluster_condition *to, struct arena *mem)
{
    int32_t n = 0;
    const struct kreplica *p, *last = NULL;
    TAILQ_FOREACH (p, &rm->all, link) {
        if (p->condition.report && to) {
            to[n] = *p->condition.report;
            to[n].topic = last && last->topic == p->topic ? to[n - 1].topic
                                                          : arena_copy(mem, p->topic->image->name);
            last = p;
        }
        n += p->condition.report != NULL;
    }
    return n;
}

static void pause_after(struct kreplicas *rm, struct ktimer *pause, size_t bytes)
{
    kloop_after(rm->loop, pause, REPORT_PAUSE_MS + (int64_t)bytes / REPORT_BYTES_PER_MS);
}

static void report_conditions(struct kreplicas *rm)
{
    struct kcluster_change *change = kcluster_change_new(KCLUSTER_CONDITIONS, 0);
    size_t n = (size_t)collect(rm, NULL, NULL);
    change->conditions = arena_alloc(&change->mem, (n + 1) * sizeof(*change->conditions));
    change->conditions_n = collect(rm, change->conditions, &change->mem);
    rm->conditions.reported_n = change->conditions_n;
    size_t bytes = 0;
    for (size_t i = 0; i < n; i++) {
        bytes += change->conditions[i].topic.n + REPORT_NUMBERS_BYTES;
    }
    pause_after(rm, &rm->conditions.pause, bytes);
    kchange_send(rm->admin, change);
}

// The replicas of a topic that is being deleted are left out, so that they do not delay it.
static void report_offline(struct kreplicas *rm)
{
    struct kcluster_change *change = kcluster_change_new(KCLUSTER_OFFLINE, 0);
    size_t bytes = 0;
    const struct kreplica *p;
    TAILQ_FOREACH (p, &rm->all, link) {
        const struct kcluster_topic *t = p->topic->image;
        if (!t->deleting &&
            (p->state == KREPLICA_OFFLINE || p->no_space || p->condition.is_offline)) {
            kcluster_change_add_target(change, t->name, p->index);
            bytes += t->name.n + REPORT_NUMBERS_BYTES;
        }
    }
    rm->conditions.offline_n = change->targets_n;
    pause_after(rm, &rm->conditions.offline_pause, bytes);
    kchange_send(rm->admin, change);
}

void kreports_run(struct kreplicas *rm)
{
    struct kconditions *all = &rm->conditions;
    if (all->changed && !all->pause.place && !kloop_is_stopping(rm->loop)) {
        all->changed = false;
        report_conditions(rm);
    }
    if (all->offline_changed && !all->offline_pause.place && !kloop_is_stopping(rm->loop)) {
        all->offline_changed = false;
        report_offline(rm);
    }
}
