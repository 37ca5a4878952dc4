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
    size_t at = 0;
    for (const struct ktopic *t; (t = ktopics_next(&meta->topics, &at));) {
        for (int32_t i = 0; i < t->image->partitions_n; i++) {
            if (t->image->partitions[i].leader == meta->self.id) {
                return true;
            }
        }
    }
    return false;
}
