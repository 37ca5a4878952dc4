// SPDX-License-Identifier: Apache-2.0
//
// Sends changes to the brokers. Each change of a partition has a number, and a broker gets the
// current state of all partitions that have changed since the number it has acknowledged. So a slow
// broker needs no queue, and a failed request is simply built again.
#include "base/mem.h"
#include "broker/cluster/controller/state.h"

struct kctl_item kctl_item(const struct kctl_topic *t, int32_t i)
{
    struct kctl_item item = {.topic = t->name.name,
                             .partition = i,
                             .state = kctl_view(&t->partitions[i], &t->partitions[i].state)};
    const struct klist *remaining = t->partitions[i].remaining;
    if (remaining) {
        item.state.replicas = remaining->id;
        item.state.replicas_n = remaining->n;
        item.state.adding_n = item.state.removing_n = 0;
    }
    const struct klist *offline = t->partitions[i].offline;
    item.offline = offline ? offline->id : NULL;
    item.offline_n = klist_n(offline);
    memcpy(item.topic_id, t->id, sizeof(item.topic_id));
    return item;
}

static enum kctl_request_type request_for(const struct kctl_broker *b, const struct kctl_topic *t,
                                          const struct kctl_partition *p)
{
    // A removed replica is needed for as long as it is in the ISR.
    bool holds = klist_has(p->replicas, b->id) || klist_has(p->state.isr, b->id);
    bool held = klist_has(p->former, b->id);
    if (t->deleted || (!holds && !held)) {
        return KCTL_UPDATE_METADATA;
    }
    if (t->deleting || !holds) {
        return KCTL_DELETE_REPLICA;
    }
    if (p->epoch_changed <= b->acked) {
        return KCTL_UPDATE_METADATA; // the leader has changed the ISR itself, in the same epoch
    }
    bool removed =
        p->remaining && !klist_has(p->remaining, b->id) && !klist_has(p->state.isr, b->id);
    return (removed || b->stopping) && p->state.leader != b->id ? KCTL_STOP_REPLICA
                                                                : KCTL_LEADER_AND_ISR;
}

// Returns the first topic with a change that the broker has not acknowledged.
static struct kctl_topic *first_unacked(const struct kctl *c, const struct kctl_broker *b)
{
    struct kctl_topic *t = TAILQ_LAST(&c->all, kctl_topics), *first = NULL;
    while (t && t->changed > b->acked) {
        first = t;
        t = TAILQ_PREV(t, kctl_topics, link);
    }
    return first;
}

static void send_to_broker(struct kctl *c, struct kctl_broker *b, struct kctl_out *out)
{
    struct kctl_item *items = NULL;
    size_t n = 0, cap = 0;
    for (struct kctl_topic *t = first_unacked(c, b); t; t = TAILQ_NEXT(t, link)) {
        bool deleted = t->deleting || t->deleted;
        for (int32_t i = 0; i < t->partitions_n && (t->deleting || !b->reads_znodes); i++) {
            const struct kctl_partition *p = &t->partitions[i];
            if (p->changed <= b->acked || (p->trust != KCTL_VERIFIED && !deleted)) {
                continue; // the verification of a state counts as another change
            }
            mem_grow((void **)&items, &cap, n + 1, sizeof(*items));
            items[n] = kctl_item(t, i);
            items[n].request = request_for(b, t, p);
            if (deleted) {
                items[n].state.leader = KCTL_LEADER_DELETED;
            }
            n++;
        }
    }
    if (n || c->brokers_changed > b->acked) {
        struct kctl_action *a = kctl_act(out, KCTL_SEND);
        a->send.broker = b->id;
        a->send.epoch = b->epoch;
        a->send.first = b->acked == 0;
        a->send.items_n = (int32_t)n;
        a->send.items =
            n ? (const void *)arena_copy(&out->mem, slice_of(items, n * sizeof(*items))).p : NULL;
        b->sending = c->changes;
    } else {
        b->acked = c->changes;
    }
    mem_free(items);
}

void kctl_send(struct kctl *c, struct kctl_out *out)
{
    for (int32_t i = 0; i < c->brokers_n; i++) {
        struct kctl_broker *b = &c->brokers[i];
        if (b->resend && !b->sending) {
            b->resend = false;
            b->acked = 0;
        }
        if (!b->sending && !b->unreachable && b->acked < c->changes) {
            send_to_broker(c, b, out);
        }
    }
}

void kctl_on_sent(struct kctl *c, int32_t id, int64_t epoch, bool good)
{
    struct kctl_broker *b = kctl_find_broker(c, id);
    if (!b || b->epoch != epoch || !b->sending) {
        return; // the broker has registered again, and gets the whole state
    }
    b->acked = good ? b->sending : b->acked;
    b->unreachable = !good;
    b->sending = 0;
    struct kctl_topic *t = good ? TAILQ_FIRST(&c->deleting) : NULL;
    for (; t; t = TAILQ_NEXT(t, deletion_link)) {
        kctl_mark(c, t);
    }
}
