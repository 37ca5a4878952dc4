// SPDX-License-Identifier: Apache-2.0
#include "broker/backup/positions.h"

#include "base/mem.h"
#include "broker/coordination/group/kgroup.h"
#include "broker/coordination/runtime/coordinators.h"
#include "broker/metadata/metadata.h"

// The positions of a group come one after the other.
static struct saved_group *group_of(struct kpositions *op, const struct kgroup_position *p)
{
    struct saved_groups *r = &op->result;
    if (!r->groups_n || !slice_eq(r->groups[r->groups_n - 1].name, p->group)) {
        mem_grow((void **)&r->groups, &op->groups_cap, (size_t)r->groups_n + 1, sizeof(*r->groups));
        r->groups[r->groups_n++] = (struct saved_group){.name = arena_copy(&op->mem, p->group),
                                                        .is_share = p->shared_topic != NULL};
    }
    return &r->groups[r->groups_n - 1];
}

static void on_position(void *positions, const struct kgroup_position *p)
{
    struct kpositions *op = positions;
    const struct ktopic *t = ktopics_get(&op->rt->meta->topics, p->topic);
    if (!t || !t->has_id) {
        return;
    }
    struct saved_group *g = group_of(op, p);
    g->positions_n++;
    mem_grow((void **)&op->all, &op->all_cap, op->all_n + 1, sizeof(*op->all));
    struct saved_position *to = &op->all[op->all_n++];
    *to = (struct saved_position){.partition = p->partition,
                                  .offset = p->offset,
                                  .metadata = arena_copy(&op->mem, p->metadata)};
    memcpy(to->topic_id.bytes, t->image->id, sizeof(to->topic_id.bytes));
    if (p->shared_topic) {
        struct kshare_state_list *list = &op->shares.list;
        mem_grow((void **)&list->items, &op->items_cap, (size_t)list->n + 1, sizeof(*list->items));
        list->items[list->n++] =
            (struct kshare_state_item){.key = {g->name, *p->shared_topic, p->partition}};
    }
}

// A share partition without a state gets the offset -1, like one that no member has fetched from.
static void on_shares(struct kshare_task *task)
{
    struct kpositions *op = (struct kpositions *)task;
    const struct kshare_state_item *item = task->list.items;
    for (int32_t i = 0; i < op->result.groups_n; i++) {
        struct saved_group *g = &op->result.groups[i];
        for (int32_t k = 0; g->is_share && k < g->positions_n; k++, item++) {
            int16_t error = item->is.error;
            g->positions[k].offset = error ? -1 : item->is.state.start_offset;
            if (error && error != KERR_INVALID_REQUEST &&
                error != KERR_UNKNOWN_TOPIC_OR_PARTITION) {
                op->error = error;
            }
        }
    }
    op->done(op);
}

bool kpositions_begin(struct kpositions *op, struct kcoordinators *rt, int32_t partition)
{
    must(kgroup_is_loaded(rt->groups.core, partition));
    op->rt = rt;
    op->shares = (struct kshare_task){.list.verb = KSHARE_STATE_SUMMARY, .done = on_shares};
    kgroup_visit_positions(rt->groups.core, partition, on_position, op);
    struct saved_position *next = op->all;
    for (int32_t i = 0; i < op->result.groups_n; i++) {
        op->result.groups[i].positions = next;
        next += op->result.groups[i].positions_n;
    }
    if (op->shares.list.n) {
        kshare_task_begin(rt, &op->shares);
    }
    return op->shares.list.n > 0;
}

void kpositions_fini(struct kpositions *op)
{
    mem_free(op->shares.list.items);
    mem_free(op->result.groups);
    mem_free(op->all);
    arena_fini(&op->mem);
    *op = (struct kpositions){0};
}
