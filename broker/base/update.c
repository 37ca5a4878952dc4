// SPDX-License-Identifier: Apache-2.0
#include "broker/base/update.h"

#include "base/mem.h"

static char mark; // its address tells news from other jobs

struct kcluster_news *kcluster_news_of(struct env_job *job)
{
    return job->owner == &mark ? (struct kcluster_news *)job : NULL;
}

struct kcluster_news *kcluster_news_new(enum kcluster_news_type type)
{
    struct kcluster_news *n = mem_zalloc(sizeof(*n));
    n->job.owner = &mark;
    n->type = type;
    return n;
}

void kcluster_news_free(struct kcluster_news **n)
{
    if (*n) {
        arena_fini(&(*n)->mem);
        mem_free(*n);
        *n = NULL;
    }
}

struct kcluster_ask *kcluster_ask_new(enum kcluster_ask_type type, uint64_t id)
{
    struct kcluster_ask *a = mem_zalloc(sizeof(*a));
    a->type = type;
    a->id = id;
    return a;
}

void kcluster_ask_free(struct kcluster_ask **a)
{
    if (*a) {
        arena_fini(&(*a)->mem);
        mem_free(*a);
        *a = NULL;
    }
}

struct kcluster_wish *kcluster_ask_wish(struct kcluster_ask *a, struct slice topic,
                                        int32_t partition)
{
    size_t n = (size_t)a->wishes_n++;
    if ((n & (n - 1)) == 0) { // the array is full at each power of two
        struct kcluster_wish *all = arena_alloc(&a->mem, (n ? 2 * n : 1) * sizeof(*all));
        a->wishes = n ? memcpy(all, a->wishes, n * sizeof(*all)) : all;
    }
    a->wishes[n] =
        (struct kcluster_wish){.topic = arena_copy(&a->mem, topic), .partition = partition};
    return &a->wishes[n];
}

int32_t *kcluster_ids_copy(struct arena *a, const int32_t *ids, int32_t n)
{
    size_t size = (size_t)n * sizeof(*ids);
    return n > 0 ? memcpy(arena_alloc(a, size), ids, size) : NULL;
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

struct kctl_item *kctl_items_copy(struct arena *a, const struct kctl_item *from, int32_t n)
{
    struct kctl_item *all = arena_alloc(a, ((size_t)n + 1) * sizeof(*all));
    for (int32_t i = 0; i < n; i++) {
        struct kctl_item *to = &all[i];
        *to = from[i];
        bool same = i > 0 && slice_eq(to->topic, all[i - 1].topic);
        to->topic = same ? all[i - 1].topic : arena_copy(a, to->topic);
        to->offline = kcluster_ids_copy(a, to->offline, to->offline_n);
        to->is.replicas = kcluster_ids_copy(a, to->is.replicas, to->is.replicas_n);
        to->is.isr = kcluster_ids_copy(a, to->is.isr, to->is.isr_n);
        to->is.adding = kcluster_ids_copy(a, to->is.adding, to->is.adding_n);
        to->is.removing = kcluster_ids_copy(a, to->is.removing, to->is.removing_n);
    }
    return all;
}
