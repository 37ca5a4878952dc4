// SPDX-License-Identifier: Apache-2.0
#include "broker/coordination/runtime/deleted_topic.h"

#include <stdlib.h>

#include "base/mem.h"
#include "broker/coordination/group/kgroup.h"
#include "broker/coordination/runtime/coordinators.h"
#include "broker/coordination/share_state/kshare_state.h"
#include "broker/metadata/links.h"
#include "broker/replication/replica/manager.h"

struct positions {
    struct kgroup_position *v;
    size_t n, cap;
};

static void on_position(void *positions, const struct kgroup_position *p)
{
    struct positions *all = positions;
    mem_grow((void **)&all->v, &all->cap, all->n + 1, sizeof(*p));
    all->v[all->n++] = *p;
}

static void on_share_position(void *positions, const struct share_state_key *key, int64_t offset)
{
    on_position(positions, &(struct kgroup_position){.group = key->group_id,
                                                     .partition = key->partition,
                                                     .offset = offset,
                                                     .shared_topic = &key->topic_id});
}

static int compare_positions(const void *x, const void *y)
{
    const struct kgroup_position *a = x, *b = y;
    int order = kname_compare(a->group, b->group);
    return order ? order : (a->partition > b->partition) - (a->partition < b->partition);
}

static void put_groups(struct kcoordinators *rt, struct trash_note *note, struct arena *mem)
{
    struct positions all = {0};
    kgroup_visit_topic(rt->groups.core, note->topic, &note->topic_id, on_position, &all);
    kshare_coord_visit_topic(rt->shares.core, &note->topic_id, on_share_position, &all);
    if (!all.n) {
        return;
    }
    qsort(all.v, all.n, sizeof(*all.v), compare_positions);
    struct saved_position *to = arena_alloc(mem, all.n * sizeof(*to));
    struct saved_group *g = NULL;
    note->groups = arena_alloc(mem, all.n * sizeof(*g));
    for (const struct kgroup_position *p = all.v; p < all.v + all.n; p++, to++) {
        if (!g || !slice_eq(g->name, p->group)) {
            g = &note->groups[note->groups_n++];
            *g = (struct saved_group){.name = arena_copy(mem, p->group),
                                      .is_share = p->shared_topic != NULL,
                                      .positions = to};
        }
        g->positions_n++;
        *to = (struct saved_position){note->topic_id, p->partition, p->offset,
                                      arena_copy(mem, p->metadata)};
    }
    mem_free(all.v);
}

static void put_image(const struct kcluster_topic *t, struct trash_note *note, struct arena *mem)
{
    note->topic = arena_copy(mem, t->name);
    memcpy(&note->topic_id, t->id, sizeof(note->topic_id));
    note->created = t->created;
    note->settings = kmsg_make(mem, &kmsg_saved_setting, t->settings_n);
    for (int32_t i = 0; i < t->settings_n; i++) {
        note->settings[note->settings_n++] = (struct saved_setting){
            arena_copy(mem, t->settings[i].key), arena_copy(mem, t->settings[i].value)};
    }
    note->partitions = kmsg_make(mem, &kmsg_trash_assignment, t->partitions_n);
    for (int32_t i = 0; i < t->partitions_n; i++) {
        const struct kcluster_partition *p = &t->partitions[i];
        struct trash_assignment *to = &note->partitions[note->partitions_n++];
        to->isr = kcluster_ids_copy(mem, p->isr, p->isr_n);
        to->isr_n = p->isr_n;
        to->replicas = kcluster_ids_copy(mem, p->replicas, p->replicas_n);
        for (int32_t k = 0; k < p->replicas_n; k++) { // an unfinished reassignment is undone
            if (!kcluster_ids_have(p->adding, p->adding_n, p->replicas[k]) ||
                kcluster_ids_have(p->isr, p->isr_n, p->replicas[k])) {
                to->replicas[to->replicas_n++] = p->replicas[k];
            }
        }
    }
}

static void save(struct kcoordinators *rt, const struct ktopic *t)
{
    int64_t period_ms = ktopic_trash_ms(rt->meta, t);
    if (!period_ms || kloop_is_closing(rt->loop)) {
        return;
    }
    struct arena mem = {0};
    struct trash_note note = {.is_tiered = t->conf.remote,
                              .is_mirror = kmirror_writer(rt->meta, t).p != NULL};
    put_image(t->image, &note, &mem);
    put_groups(rt, &note, &mem);
    ktrash_put_note(rt->replicas, note, &mem, period_ms);
}

// The first note is durable before this broker confirms the deletion, and so before any offset is
// deleted. The second one has the commits and the groups that have come since.
void kdeleted_topic_on_metadata(struct kcoordinators *rt, const struct kmetadata_delta *d)
{
    if (d->removed_topic) {
        save(rt, d->removed_topic);
    }
    if (d->topic && d->topic->image->deleting) {
        save(rt, d->topic);
    }
}

bool kdeleted_topic_is_for_shares(const struct kcoordinators *rt, struct slice group_id)
{
    return kgroup_is_share(rt->groups.core, group_id);
}
