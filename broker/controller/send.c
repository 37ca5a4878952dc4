// SPDX-License-Identifier: Apache-2.0
//
// Each change of a partition has a number. A broker is told of all partitions that have changed
// since the change that it knows, in their present state. So a slow broker costs no memory, and
// what was not answered is simply told again.
#include "base/mem.h"
#include "broker/controller/state.h"

struct kctl_item kctl_item(const struct kctl_topic *t, int32_t i)
{
    struct kctl_item item = {.topic = t->name.name,
                             .partition = i,
                             .state = kctl_view(&t->partitions[i], &t->partitions[i].is)};
    const struct klist *heirs = t->partitions[i].heirs;
    if (heirs) {
        item.state.replicas = heirs->id;
        item.state.replicas_n = heirs->n;
        item.state.adding_n = item.state.removing_n = 0;
    }
    const struct klist *offline = t->partitions[i].offline;
    item.offline = offline ? offline->id : NULL;
    item.offline_n = klist_n(offline);
    memcpy(item.topic_id, t->id, sizeof(item.topic_id));
    return item;
}

static enum kctl_part part_of(const struct kctl_broker *b, const struct kctl_topic *t,
                              const struct kctl_partition *p)
{
    // One that is in sync although it is no replica any more is needed until the others are.
    bool holds = klist_has(p->replicas, b->id) || klist_has(p->is.isr, b->id);
    bool held = klist_has(p->former, b->id);
    if (t->gone || (!holds && !held)) {
        return KCTL_KNOWS;
    }
    if (t->deleting || !holds) {
        return KCTL_DELETES;
    }
    if (p->ruled <= b->told) {
        return KCTL_KNOWS; // only the in-sync replicas have changed, as the leader has proposed
    }
    bool goes = p->heirs && !klist_has(p->heirs, b->id) && !klist_has(p->is.isr, b->id);
    return (goes || b->leaving) && p->is.leader != b->id ? KCTL_STOPS : KCTL_HOLDS;
}

// The first topic that has changed since the broker was told.
static struct kctl_topic *first_news(const struct kctl *c, const struct kctl_broker *b)
{
    struct kctl_topic *t = TAILQ_LAST(&c->all, kctl_topics), *first = NULL;
    while (t && t->changed > b->told) {
        first = t;
        t = TAILQ_PREV(t, kctl_topics, link);
    }
    return first;
}

static void tell_broker(struct kctl *c, struct kctl_broker *b, struct kctl_out *out)
{
    struct kctl_item *items = NULL;
    size_t n = 0, cap = 0;
    for (struct kctl_topic *t = first_news(c, b); t; t = TAILQ_NEXT(t, link)) {
        for (int32_t i = 0; i < t->partitions_n; i++) {
            const struct kctl_partition *p = &t->partitions[i];
            bool goes = t->deleting || t->gone;
            if (p->changed <= b->told || (p->trust != KCTL_SURE && !goes)) {
                continue; // one that is not sure changes again when it is
            }
            mem_grow((void **)&items, &cap, n + 1, sizeof(*items));
            items[n] = kctl_item(t, i);
            items[n].part = part_of(b, t, p);
            if (goes) {
                items[n].state.leader = KCTL_LEADER_DELETED;
            }
            n++;
        }
    }
    if (n || c->brokers_changed > b->told) {
        struct kctl_action *a = kctl_act(out, KCTL_TELL);
        a->tell.broker = b->id;
        a->tell.epoch = b->epoch;
        a->tell.first = b->told == 0;
        a->tell.items_n = (int32_t)n;
        a->tell.items =
            n ? (const void *)arena_copy(&out->mem, slice_of(items, n * sizeof(*items))).p : NULL;
        b->telling = c->changes;
    } else {
        b->told = c->changes;
    }
    mem_free(items);
}

void kctl_tell(struct kctl *c, struct kctl_out *out)
{
    for (int32_t i = 0; i < c->brokers_n; i++) {
        struct kctl_broker *b = &c->brokers[i];
        if (b->retell && !b->telling) {
            b->retell = false;
            b->told = 0;
        }
        if (!b->telling && !b->silent && b->told < c->changes) {
            tell_broker(c, b, out);
        }
    }
}

void kctl_on_retell(struct kctl *c, int32_t broker)
{
    struct kctl_broker *b = kctl_find_broker(c, broker);
    if (b) {
        b->retell = true;
    }
}

void kctl_on_told(struct kctl *c, int32_t id, int64_t epoch, bool good)
{
    struct kctl_broker *b = kctl_find_broker(c, id);
    if (!b || b->epoch != epoch || !b->telling) {
        return; // it has registered again, and is told all anew
    }
    b->told = good ? b->telling : b->told;
    b->silent = !good;
    b->telling = 0;
    struct kctl_topic *t = good ? TAILQ_FIRST(&c->deleting) : NULL;
    for (; t; t = TAILQ_NEXT(t, going_link)) {
        kctl_mark(c, t);
    }
}
