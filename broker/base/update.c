// SPDX-License-Identifier: Apache-2.0
#include "broker/base/update.h"

#include "base/mem.h"

static char mark; // Its address distinguishes an update from the other jobs of env.

struct kcluster_update *kcluster_update_of(struct env_job *job)
{
    return job->owner == &mark ? (struct kcluster_update *)job : NULL;
}

struct kcluster_update *kcluster_update_new(enum kcluster_update_type type)
{
    struct kcluster_update *update = mem_zalloc(sizeof(*update));
    update->job.owner = &mark;
    update->type = type;
    return update;
}

void kcluster_update_free(struct kcluster_update **update)
{
    if (*update) {
        arena_fini(&(*update)->mem);
        mem_free(*update);
        *update = NULL;
    }
}

struct kcluster_change *kcluster_change_new(enum kcluster_change_type type, uint64_t id)
{
    struct kcluster_change *change = mem_zalloc(sizeof(*change));
    change->type = type;
    change->id = id;
    return change;
}

void kcluster_change_free(struct kcluster_change **change)
{
    if (*change) {
        arena_fini(&(*change)->mem);
        mem_free(*change);
        *change = NULL;
    }
}

struct kcluster_target *kcluster_change_add_target(struct kcluster_change *change,
                                                   struct slice topic, int32_t partition)
{
    size_t n = (size_t)change->targets_n++;
    if ((n & (n - 1)) == 0) { // the array is full at each power of two
        struct kcluster_target *all = arena_alloc(&change->mem, (n ? 2 * n : 1) * sizeof(*all));
        change->targets = n ? memcpy(all, change->targets, n * sizeof(*all)) : all;
    }
    change->targets[n] =
        (struct kcluster_target){.topic = arena_copy(&change->mem, topic), .partition = partition};
    return &change->targets[n];
}

int32_t *kcluster_ids_copy(struct arena *a, const int32_t *ids, int32_t n)
{
    size_t size = (size_t)n * sizeof(*ids);
    return n > 0 ? memcpy(arena_alloc(a, size), ids, size) : NULL;
}

struct kcluster_dir *kcluster_dirs_copy(struct arena *a, const struct kcluster_dir *dirs, int32_t n)
{
    size_t size = (size_t)n * sizeof(*dirs);
    return dirs && n > 0 ? memcpy(arena_alloc(a, size), dirs, size) : NULL;
}

bool kcluster_ids_have(const int32_t *ids, int32_t n, int32_t id)
{
    for (int32_t i = 0; i < n; i++) {
        if (ids[i] == id) {
            return true;
        }
    }
    return false;
}

static bool same_ids(const int32_t *a, int32_t a_n, const int32_t *b, int32_t b_n)
{
    return a_n == b_n && (!a_n || memcmp(a, b, (size_t)a_n * sizeof(*a)) == 0);
}

bool kcluster_same_assignment(const struct kcluster_partition *a,
                              const struct kcluster_partition *b)
{
    return same_ids(a->replicas, a->replicas_n, b->replicas, b->replicas_n) &&
           same_ids(a->adding, a->adding_n, b->adding, b->adding_n) &&
           same_ids(a->removing, a->removing_n, b->removing, b->removing_n);
}

struct kcluster_broker kcluster_broker_copy(struct arena *a, const struct kcluster_broker *from)
{
    struct kcluster_endpoint *all = arena_alloc(a, (size_t)from->endpoints_n * sizeof(*all));
    for (int32_t i = 0; i < from->endpoints_n; i++) {
        const struct kcluster_endpoint *e = &from->endpoints[i];
        all[i] = (struct kcluster_endpoint){.listener = arena_copy(a, e->listener),
                                            .host = arena_copy(a, e->host),
                                            .protocol = arena_copy(a, e->protocol),
                                            .port = e->port};
    }
    struct kcluster_broker to = *from;
    to.rack = arena_copy(a, from->rack);
    to.common = arena_copy(a, from->common);
    to.endpoints = all;
    to.dirs = kcluster_dirs_copy(a, from->dirs, from->dirs_n);
    to.health.missed_by = kcluster_ids_copy(a, from->health.missed_by, from->health.missed_by_n);
    return to;
}

bool kcluster_relies_on(const struct kcluster_partition *p, int32_t id)
{
    return kcluster_ids_have(p->isr, p->isr_n, id) || kcluster_ids_have(p->elr, p->elr_n, id);
}

struct kctl_item *kctl_items_copy(struct arena *a, const struct kctl_item *from, int32_t n)
{
    struct kctl_item *all = arena_alloc(a, ((size_t)n + 1) * sizeof(*all));
    for (int32_t i = 0; i < n; i++) {
        struct kctl_item *to = &all[i];
        *to = from[i];
        bool same = i > 0 && slice_eq(to->topic, all[i - 1].topic);
        to->topic = same ? all[i - 1].topic : arena_copy(a, to->topic);
        to->offline = kcluster_ids_copy(a, to->offline, to->offline_n);
        to->state.replicas = kcluster_ids_copy(a, to->state.replicas, to->state.replicas_n);
        to->state.dirs = kcluster_dirs_copy(a, to->state.dirs, to->state.replicas_n);
        to->state.isr = kcluster_ids_copy(a, to->state.isr, to->state.isr_n);
        to->state.elr = kcluster_ids_copy(a, to->state.elr, to->state.elr_n);
        to->state.last_elr = kcluster_ids_copy(a, to->state.last_elr, to->state.last_elr_n);
        to->state.adding = kcluster_ids_copy(a, to->state.adding, to->state.adding_n);
        to->state.removing = kcluster_ids_copy(a, to->state.removing, to->state.removing_n);
    }
    return all;
}
