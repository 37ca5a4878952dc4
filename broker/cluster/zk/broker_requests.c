// SPDX-License-Identifier: Apache-2.0
//
// AlterPartition and ControlledShutdown requests of Kafka's brokers to this controller. A request
// becomes one or more events with consecutive ids. Its result is posted when the controller has
// responded to all of them, or when the term ends.
#include "base/mem.h"
#include "broker/cluster/zk/source_internal.h"
#include "broker/wire/api.h"

struct kzk_request {
    LIST_ENTRY(kzk_request) link;
    struct kcluster_update *result;
    bool is_shutdown;
    uint64_t first; // the id of its first event
    int32_t open;   // events that await their response
};

static void finish(struct kzk *k, struct kzk_request *p)
{
    LIST_REMOVE(p, link);
    kzk_publish(k, p->result);
    mem_free(p);
}

static struct kctl_event event_of(const struct kcluster_change *change, int32_t i, uint64_t number)
{
    if (change->type == KCLUSTER_SHUTDOWN) {
        return (struct kctl_event){.type = KCTL_SHUTDOWN,
                                   .shutdown = {number, change->party.id, change->party.epoch}};
    }
    const struct kctl_item *item = &change->items[i];
    return (struct kctl_event){.type = KCTL_ALTER_ISR,
                               .alter = {.request = number,
                                         .broker = change->party.id,
                                         .epoch = change->party.epoch,
                                         .topic = item->topic,
                                         .partition = item->partition,
                                         .leader_epoch = item->state.leader_epoch,
                                         .version = item->state.version,
                                         .isr = item->state.isr,
                                         .isr_n = item->state.isr_n}};
}

void kzk_on_broker_request(struct kzk *k, struct kcluster_change *change)
{
    int32_t n = change->type == KCLUSTER_SHUTDOWN ? 1 : change->items_n;
    bool controls = k->controller && k->loaded;
    if (!controls || n == 0) {
        kzk_complete(k, change, controls ? KERR_NONE : KERR_NOT_CONTROLLER, NULL, 0);
        return;
    }
    struct kzk_request *p = mem_zalloc(sizeof(*p));
    p->is_shutdown = change->type == KCLUSTER_SHUTDOWN;
    p->first = k->request_id + 1;
    p->open = n;
    p->result = kcluster_update_new(KCLUSTER_RESULT);
    p->result->change = change->id;
    p->result->items = kctl_items_copy(&p->result->mem, change->items, change->items_n);
    p->result->items_n = change->items_n;
    LIST_INSERT_HEAD(&k->requests, p, link);
    struct kctl_event *all = arena_alloc(&change->mem, (size_t)n * sizeof(*all));
    for (int32_t i = 0; i < n; i++) {
        all[i] = event_of(change, i, ++k->request_id);
    }
    kzk_control_all(k, all, n);
    kcluster_change_free(&change);
}

void kzk_on_response(struct kzk *k, const struct kctl_action *a)
{
    struct kzk_request *p = LIST_FIRST(&k->requests); // the newest
    while (p->first > a->response.request) {
        p = LIST_NEXT(p, link);
    }
    struct kcluster_update *to = p->result;
    struct kctl_item *items = kctl_items_copy(&to->mem, a->response.items, a->response.items_n);
    if (p->is_shutdown) {
        to->error = a->response.error;
        to->items = items;
        to->items_n = a->response.items_n;
    } else if (a->response.error == KERR_STALE_BROKER_EPOCH) {
        to->error = a->response.error;
    } else if (a->response.error) {
        to->items[a->response.request - p->first].error = a->response.error;
    } else {
        to->items[a->response.request - p->first] = items[0];
    }
    if (--p->open == 0) {
        finish(k, p);
    }
}

void kzk_fail_requests(struct kzk *k)
{
    for (struct kzk_request *p = LIST_FIRST(&k->requests), *next; p; p = next) {
        next = LIST_NEXT(p, link);
        p->result->error = KERR_NOT_CONTROLLER;
        finish(k, p);
    }
}
