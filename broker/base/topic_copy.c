// SPDX-License-Identifier: Apache-2.0
//
// The lists of a partition share one block of memory, which begins with its replicas. The settings
// and the name of the topic are behind the array of partitions.
#include "broker/base/topic_copy.h"

#include "base/mem.h"
#include "base/must.h"

static size_t block_size(const struct kcluster_partition *p)
{
    int32_t n = p->replicas_n + p->isr_n + p->elr_n + p->adding_n + p->removing_n + p->last_elr_n;
    size_t dirs_n = p->dirs ? (size_t)p->replicas_n : 0;
    return (size_t)(n ? n : 1) * sizeof(int32_t) + dirs_n * sizeof(*p->dirs);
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
    p.last_elr = append(&block, p.last_elr, p.last_elr_n);
    p.dirs = p.dirs ? memcpy(block, p.dirs, (size_t)p.replicas_n * sizeof(*p.dirs)) : NULL;
    return p;
}

static void *block_of(const struct kcluster_partition *p)
{
    return (void *)(uintptr_t)p->replicas;
}

// As arena_copy(), it keeps null apart from empty, and ends the text with a zero byte.
static struct slice append_text(uint8_t **end, struct slice s)
{
    uint8_t *begin = *end;
    *end += s.n + 1;
    return s.p ? slice_of(memcpy(begin, s.p, s.n), s.n) : s;
}

void ktopic_copy_init(struct ktopic_copy *p, const struct kcluster_topic *from)
{
    must(!p->partitions);
    size_t size = (size_t)from->partitions_n * sizeof(*p->partitions) + from->name.n + 1;
    for (int32_t i = 0; i < from->settings_n; i++) {
        size += sizeof(*from->settings) + from->settings[i].key.n + from->settings[i].value.n + 2;
    }
    p->partitions = mem_zalloc(size);
    struct kcluster_setting *settings = (void *)(p->partitions + from->partitions_n);
    uint8_t *text = (uint8_t *)(settings + from->settings_n);
    for (int32_t i = 0; i < from->settings_n; i++) {
        settings[i].key = append_text(&text, from->settings[i].key);
        settings[i].value = append_text(&text, from->settings[i].value);
    }
    p->topic = *from;
    p->topic.name = append_text(&text, from->name);
    p->topic.settings = settings;
    p->topic.partitions = p->partitions;
    for (int32_t i = 0; i < from->partitions_n; i++) {
        ktopic_copy_put(p, i, &from->partitions[i]);
    }
}

void ktopic_copy_fini(struct ktopic_copy *p)
{
    for (int32_t i = 0; i < p->topic.partitions_n; i++) {
        mem_free(block_of(&p->partitions[i]));
    }
    mem_free(p->partitions);
    *p = (struct ktopic_copy){0};
}

void ktopic_copy_put(struct ktopic_copy *p, int32_t i, const struct kcluster_partition *from)
{
    must(i >= 0);
    must(i < p->topic.partitions_n);
    void *old = block_of(&p->partitions[i]);
    p->partitions[i] = copy_into(mem_alloc(block_size(from)), *from);
    mem_free(old);
}

struct kcluster_partition ktopic_copy_get(const struct ktopic_copy *p, int32_t i, struct arena *a)
{
    must(i < p->topic.partitions_n);
    return copy_into(arena_alloc(a, block_size(&p->partitions[i])), p->partitions[i]);
}

struct kcluster_partition *ktopic_copy_all(const struct ktopic_copy *p, struct arena *a)
{
    struct kcluster_partition *all =
        arena_alloc(a, ((size_t)p->topic.partitions_n + 1) * sizeof(*all));
    for (int32_t i = 0; i < p->topic.partitions_n; i++) {
        all[i] = ktopic_copy_get(p, i, a);
    }
    return all;
}
