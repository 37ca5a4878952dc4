// SPDX-License-Identifier: Apache-2.0
//
// The lists of a partition share one block of memory, which begins with its replicas.
#include "broker/cluster/zk/parsed.h"

#include "base/mem.h"
#include "base/must.h"

static size_t block_size(const struct kcluster_partition *p)
{
    int32_t n = p->replicas_n + p->isr_n + p->elr_n + p->adding_n + p->removing_n;
    return ((size_t)n + 1) * sizeof(int32_t);
}

static const int32_t *append(int32_t **end, const int32_t *ids, int32_t n)
{
    const int32_t *begin = *end;
    for (int32_t i = 0; i < n; i++) {
        *(*end)++ = ids[i];
    }
    return begin;
}

static struct kcluster_partition copy_into(int32_t *block, struct kcluster_partition p)
{
    p.replicas = append(&block, p.replicas, p.replicas_n);
    p.isr = append(&block, p.isr, p.isr_n);
    p.elr = append(&block, p.elr, p.elr_n);
    p.adding = append(&block, p.adding, p.adding_n);
    p.removing = append(&block, p.removing, p.removing_n);
    return p;
}

static void *block_of(const struct kcluster_partition *p)
{
    return (void *)(uintptr_t)p->replicas;
}

void kparsed_init(struct kparsed *p, const struct kcluster_topic *from)
{
    must(!p->partitions);
    p->topic = *from;
    p->partitions = mem_zalloc(((size_t)from->partitions_n + 1) * sizeof(*p->partitions));
    p->topic.partitions = p->partitions;
    for (int32_t i = 0; i < from->partitions_n; i++) {
        kparsed_put(p, i, &from->partitions[i]);
    }
}

void kparsed_fini(struct kparsed *p)
{
    for (int32_t i = 0; i < p->topic.partitions_n; i++) {
        mem_free(block_of(&p->partitions[i]));
    }
    mem_free(p->partitions);
    *p = (struct kparsed){0};
}

void kparsed_put(struct kparsed *p, int32_t i, const struct kcluster_partition *from)
{
    must(i >= 0);
    must(i < p->topic.partitions_n);
    void *old = block_of(&p->partitions[i]);
    p->partitions[i] = copy_into(mem_alloc(block_size(from)), *from);
    mem_free(old);
}

struct kcluster_partition *kparsed_copy(const struct kparsed *p, struct arena *a)
{
    struct kcluster_partition *all =
        arena_alloc(a, ((size_t)p->topic.partitions_n + 1) * sizeof(*all));
    for (int32_t i = 0; i < p->topic.partitions_n; i++) {
        all[i] = copy_into(arena_alloc(a, block_size(&p->partitions[i])), p->partitions[i]);
    }
    return all;
}
