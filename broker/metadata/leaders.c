// SPDX-License-Identifier: Apache-2.0
#include "broker/metadata/leaders.h"

#include "broker/metadata/metadata.h"

static bool replaces(const struct kcluster_partition *p, const struct kcluster_partition *old)
{
    return p->version > old->version || (p->version == old->version && old->doubted);
}

const struct kcluster_partition *kleaders_latest(const struct ktopic *t, int32_t index)
{
    const struct kcluster_partition *stored = &t->image->partitions[index];
    const struct kcluster_partition *requested = t->partitions[index].requested;
    return requested && replaces(requested, stored) ? requested : stored;
}

static bool is_stopped(const struct ktopic *t, int32_t index)
{
    const struct ktopic_partition *p = &t->partitions[index];
    return p->stopped && kleaders_latest(t, index)->leader_epoch <= p->until;
}

const struct kcluster_partition *kleaders_in_force(const struct ktopic *t, int32_t index)
{
    const struct kcluster_partition *p = kleaders_latest(t, index);
    return is_stopped(t, index) || p->doubted ? NULL : p;
}

bool kleaders_deletes(const struct ktopic *t, int32_t index)
{
    return t->partitions[index].deletes && is_stopped(t, index);
}

static struct kcluster_partition *copy(const struct kcluster_partition *from)
{
    int32_t n = from->replicas_n + from->isr_n;
    struct kcluster_partition *to = mem_alloc(sizeof(*to) + (size_t)n * sizeof(int32_t));
    int32_t *ids = (int32_t *)(to + 1);
    for (int32_t i = 0; i < n; i++) {
        ids[i] = i < from->replicas_n ? from->replicas[i] : from->isr[i - from->replicas_n];
    }
    *to = (struct kcluster_partition){.leader = from->leader,
                                      .leader_epoch = from->leader_epoch,
                                      .version = from->version,
                                      .replicas = ids,
                                      .replicas_n = from->replicas_n,
                                      .isr = ids + from->replicas_n,
                                      .isr_n = from->isr_n};
    return to;
}

void kleaders_update(struct ktopic *t, int32_t index, int32_t self, struct kcluster_partition sent)
{
    const struct kcluster_partition *old = kleaders_latest(t, index);
    if (!replaces(&sent, old)) {
        return;
    }
    // At the end of a reassignment a replica that will be removed is sent only the other replicas.
    // Its log stays until a StopReplica or the znode of the topic removes it.
    if (!kcluster_ids_have(sent.replicas, sent.replicas_n, self)) {
        sent.replicas = old->replicas;
        sent.replicas_n = old->replicas_n;
    }
    struct kcluster_partition *now = copy(&sent);
    mem_free(t->partitions[index].requested);
    t->partitions[index].requested = now;
}

bool kleaders_are_ready(const struct kmetadata *meta, const struct ktopic *t, int32_t n)
{
    if (!t || t->image->partitions_n < n) {
        return false;
    }
    if (n == t->image->partitions_n) {
        return !t->leaderless_n && !t->unopened_n;
    }
    for (int32_t i = 0; i < n; i++) {
        int32_t leader = t->image->partitions[i].leader;
        if (leader < 0 || (leader == meta->self.id && t->partitions[i].state != KREPLICA_OPEN)) {
            return false;
        }
    }
    return true;
}

bool kleaders_include_self(const struct kmetadata *meta)
{
    return kleaders_get(&meta->leaders, meta->self.id).partitions > 0;
}

bool kleaders_rely_on_self(const struct kmetadata *meta)
{
    size_t at = 0;
    for (const struct ktopic *topic; (topic = ktopics_next(&meta->topics, &at));) {
        const struct kcluster_topic *t = topic->image;
        for (int32_t i = 0; i < t->partitions_n && !t->deleting; i++) {
            const struct kcluster_partition *p = &t->partitions[i];
            if (p->leader >= 0 && kcluster_ids_have(p->isr, p->isr_n, meta->self.id)) {
                return true;
            }
        }
    }
    return false;
}

// ---- counts

static size_t find_place(const struct kleaders *all, int32_t id)
{
    size_t low = 0;
    for (size_t end = all->n; low < end;) {
        size_t middle = low + (end - low) / 2;
        if (all->v[middle].id < id) {
            low = middle + 1;
        } else {
            end = middle;
        }
    }
    return low;
}

void kleaders_count(struct kleaders *all, const struct kcluster_topic *t, int32_t index, int sign)
{
    const struct kcluster_partition *p = &t->partitions[index];
    size_t at = find_place(all, p->leader);
    if (at == all->n || all->v[at].id != p->leader) {
        must(sign > 0);
        mem_grow((void **)&all->v, &all->cap, all->n + 1, sizeof(*all->v));
        memmove(&all->v[at + 1], &all->v[at], (all->n++ - at) * sizeof(*all->v));
        all->v[at] = (struct kleader){.id = p->leader};
    }
    struct kleader *l = &all->v[at];
    l->partitions += sign;
    l->lasting += t->deleting ? 0 : sign;
    l->unpreferred += !t->deleting && p->replicas_n && p->leader != p->replicas[0] ? sign : 0;
    l->with_successor += !t->deleting && p->isr_n + p->elr_n > 1 ? sign : 0;
    if (!l->partitions) {
        memmove(l, l + 1, (--all->n - at) * sizeof(*l));
    }
}

struct kleader kleaders_get(const struct kleaders *all, int32_t id)
{
    size_t at = find_place(all, id);
    return at < all->n && all->v[at].id == id ? all->v[at] : (struct kleader){0};
}

void kleaders_fini(struct kleaders *all)
{
    mem_free(all->v);
    *all = (struct kleaders){0};
}
