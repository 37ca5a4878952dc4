// SPDX-License-Identifier: Apache-2.0
#include "broker/coordination/runtime/share_task.h"

#include "base/mem.h"
#include "broker/coordination/runtime/coordinators.h"

enum { IN_FLIGHT_BYTES = 256 << 10, OP_BYTES = 256 }; // each operation also has the group id

struct kshare_task_slot {
    struct kshare_state_op op; // first
    struct kshare_state_item *item;
    bool was_fenced; // the operation in flight asks for the state epoch
};

static void begin_next(struct kshare_task *t, struct kshare_task_slot *slot)
{
    slot->item = &t->list.items[t->begun++];
    slot->was_fenced = false;
    t->in_flight++;
    kshare_state_begin(
        t->rt, &slot->op,
        &(struct kshare_state_request){t->list.verb, slot->item->key, slot->item->is.state});
}

static void on_result(struct kshare_state_op *op, const struct kshare_state_result *result)
{
    struct kshare_task *t = op->owner;
    struct kshare_task_slot *slot = (struct kshare_task_slot *)op;
    struct kshare_state_item *item = slot->item;
    if (result->error == KERR_FENCED_STATE_EPOCH && !slot->was_fenced &&
        item->is.state.state_epoch) {
        slot->was_fenced = true;
        kshare_state_begin(
            t->rt, op,
            &(struct kshare_state_request){.verb = KSHARE_STATE_SUMMARY, .key = item->key});
        return;
    }
    item->is = (struct kshare_state_result){.error = result->error, .state = result->state};
    item->is.error = slot->was_fenced && !result->error ? KERR_FENCED_STATE_EPOCH : result->error;
    item->is.state.batches = NULL;
    item->is.state.batches_n = 0;
    t->in_flight--;
    while (result->error == KERR_COORDINATOR_NOT_AVAILABLE && t->begun < t->list.n) {
        t->list.items[t->begun++].is = (struct kshare_state_result){.error = result->error};
    }
    if (t->begun < t->list.n) {
        begin_next(t, slot);
    } else if (!t->in_flight) {
        mem_free(t->slots);
        t->done(t);
    }
}

void kshare_task_begin(struct kcoordinators *rt, struct kshare_task *t)
{
    must(t->list.n > 0);
    int32_t most = (int32_t)(IN_FLIGHT_BYTES / (OP_BYTES + t->list.items->key.group_id.n));
    t->rt = rt;
    t->begun = t->in_flight = 0;
    t->slots_n = t->list.n < most ? t->list.n : most;
    t->slots = mem_alloc((size_t)t->slots_n * sizeof(*t->slots));
    for (int32_t i = 0; i < t->slots_n; i++) {
        t->slots[i].op = (struct kshare_state_op){.done = on_result, .owner = t};
        begin_next(t, &t->slots[i]);
    }
}

// ---- for the group coordinator

struct kshare_errand {
    struct kshare_task task; // first
    LIST_ENTRY(kshare_errand) link;
    uint64_t id;
    struct kshare_state_item items[]; // followed by the group id
};

static void on_errand_done(struct kshare_task *t)
{
    struct kshare_errand *e = (struct kshare_errand *)t;
    LIST_REMOVE(e, link);
    kcoordinator_step(
        &t->rt->groups,
        (struct kcoord_event){.type = KCOORD_SHARE_STATE, .errand = e->id, .list = &t->list});
    mem_free(e);
}

static void cancel_errand(struct kcoordinators *rt, uint64_t id)
{
    struct kshare_errand *e = LIST_FIRST(&rt->errands);
    while (e->id != id) {
        e = LIST_NEXT(e, link);
    }
    for (int32_t i = 0; i < e->task.slots_n; i++) {
        kshare_state_cancel(&e->task.slots[i].op);
    }
    LIST_REMOVE(e, link);
    mem_free(e->task.slots);
    mem_free(e);
}

void kshare_task_for_groups(struct kcoordinators *rt, const struct kaction *a)
{
    const struct kshare_state_list *list = a->share.list;
    if (!list) {
        cancel_errand(rt, a->share.id);
        return;
    }
    struct slice group_id = list->items->key.group_id;
    struct kshare_errand *e =
        mem_alloc(sizeof(*e) + (size_t)list->n * sizeof(*e->items) + group_id.n);
    *e = (struct kshare_errand){
        .task = {.list = {list->verb, e->items, list->n}, .done = on_errand_done},
        .id = a->share.id};
    group_id.p = memcpy(e->items + list->n, group_id.p, group_id.n);
    for (int32_t i = 0; i < list->n; i++) {
        e->items[i] = list->items[i];
        e->items[i].key.group_id = group_id;
    }
    LIST_INSERT_HEAD(&rt->errands, e, link);
    kshare_task_begin(rt, &e->task);
}
