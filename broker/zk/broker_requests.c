// SPDX-License-Identifier: Apache-2.0
//
// What Kafka's brokers ask this controller: AlterPartition and ControlledShutdown. A request
// becomes one or more numbered questions to broker/controller. It is answered when all of them are,
// or when the term ends.
#include "base/mem.h"
#include "broker/wire/api.h"
#include "broker/zk/source_internal.h"

struct kzk_petition {
    LIST_ENTRY(kzk_petition) link;
    struct kcluster_update *answer;
    bool is_shutdown;
    uint64_t first; // number of its first question
    int32_t open;   // questions without an answer
};

static void finish(struct kzk *k, struct kzk_petition *p)
{
    LIST_REMOVE(p, link);
    kzk_tell(k, p->answer);
    mem_free(p);
}

static struct kctl_event question(const struct kcluster_change *a, int32_t i, uint64_t number)
{
    if (a->type == KCLUSTER_SHUTDOWN) {
        return (struct kctl_event){.type = KCTL_LEAVE,
                                   .leave = {number, a->party.id, a->party.epoch}};
    }
    const struct kctl_item *item = &a->items[i];
    return (struct kctl_event){.type = KCTL_ALTER,
                               .alter = {.ask = number,
                                         .broker = a->party.id,
                                         .epoch = a->party.epoch,
                                         .topic = item->topic,
                                         .partition = item->partition,
                                         .leader_epoch = item->state.leader_epoch,
                                         .version = item->state.version,
                                         .isr = item->state.isr,
                                         .isr_n = item->state.isr_n}};
}

void kzk_petition(struct kzk *k, struct kcluster_change *a)
{
    int32_t n = a->type == KCLUSTER_SHUTDOWN ? 1 : a->items_n;
    bool controls = k->controller && k->loaded;
    if (!controls || n == 0) {
        kzk_answer(k, a->id, controls ? KERR_NONE : KERR_NOT_CONTROLLER, NULL, 0);
        kcluster_change_free(&a);
        return;
    }
    struct kzk_petition *p = mem_zalloc(sizeof(*p));
    p->is_shutdown = a->type == KCLUSTER_SHUTDOWN;
    p->first = k->questions + 1;
    p->open = n;
    p->answer = kcluster_update_new(KCLUSTER_RESULT);
    p->answer->change = a->id;
    p->answer->items = kctl_items_copy(&p->answer->mem, a->items, a->items_n);
    p->answer->items_n = a->items_n;
    LIST_INSERT_HEAD(&k->petitions, p, link);
    struct kctl_event *all = arena_alloc(&a->mem, (size_t)n * sizeof(*all));
    for (int32_t i = 0; i < n; i++) {
        all[i] = question(a, i, ++k->questions);
    }
    kzk_control_all(k, all, n);
    kcluster_change_free(&a);
}

void kzk_on_verdict(struct kzk *k, const struct kctl_action *a)
{
    struct kzk_petition *p = LIST_FIRST(&k->petitions); // the newest
    while (p->first > a->answer.ask) {
        p = LIST_NEXT(p, link);
    }
    struct kcluster_update *to = p->answer;
    struct kctl_item *items = kctl_items_copy(&to->mem, a->answer.items, a->answer.items_n);
    if (p->is_shutdown) {
        to->error = a->answer.error;
        to->items = items;
        to->items_n = a->answer.items_n;
    } else if (a->answer.error == KERR_STALE_BROKER_EPOCH) {
        to->error = a->answer.error;
    } else if (a->answer.error) {
        to->items[a->answer.ask - p->first].error = a->answer.error;
    } else {
        to->items[a->answer.ask - p->first] = items[0];
    }
    if (--p->open == 0) {
        finish(k, p);
    }
}

void kzk_drop_petitions(struct kzk *k)
{
    for (struct kzk_petition *p = LIST_FIRST(&k->petitions), *next; p; p = next) {
        next = LIST_NEXT(p, link);
        p->answer->error = KERR_NOT_CONTROLLER;
        finish(k, p);
    }
}
