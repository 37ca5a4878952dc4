// SPDX-License-Identifier: Apache-2.0
//
// The requests of brokers to their controller. Kafka: KafkaController.doControlledShutdown,
// tryProcessAlterPartition
#include "broker/cluster/controller/state.h"
#include "broker/wire/api.h"

void kctl_respond(struct kctl_out *out, uint64_t request, int16_t error, const struct kctl_topic *t,
                  int32_t partition)
{
    struct kctl_action *a = kctl_act(out, KCTL_RESPOND);
    a->response.request = request;
    a->response.error = error;
    if (t) {
        struct kctl_item *item = arena_alloc(&out->mem, sizeof(*item));
        *item = kctl_item(t, partition);
        a->response.items = item;
        a->response.items_n = 1;
    }
}

// ---- ControlledShutdown

void kctl_on_shutdown(struct kctl *c, const struct kctl_event *ev, struct kctl_out *out)
{
    struct kctl_broker *b = kctl_find_broker(c, ev->shutdown.broker);
    if (!b || (ev->shutdown.epoch >= 0 && ev->shutdown.epoch < b->epoch)) {
        kctl_respond(out, ev->shutdown.request,
                     b ? KERR_STALE_BROKER_EPOCH : KERR_BROKER_NOT_AVAILABLE, NULL, 0);
        return;
    }
    if (b->shutdown) { // the broker has retried on another connection
        kctl_respond(out, b->shutdown, KERR_REQUEST_TIMED_OUT, NULL, 0);
    }
    b->shutdown = ev->shutdown.request;
    b->stopping = true;
    kctl_mark_all(c);
}

// Lists the replicated partitions that the broker still leads, or only counts them if `to` is NULL.
// Returns false while a state that may involve the broker is unverified or being written.
static bool list_led(const struct kctl *c, int32_t id, struct kctl_item *to, int32_t *n)
{
    const struct kctl_topic *t;
    TAILQ_FOREACH (t, &c->all, link) {
        for (int32_t i = 0; i < t->partitions_n && !t->deleted && !t->deleting; i++) {
            const struct kctl_partition *p = &t->partitions[i];
            bool may_be_in_isr = klist_has(p->state.isr, id) || klist_has(p->next.isr, id) ||
                                 (p->trust != KCTL_VERIFIED && klist_has(p->replicas, id));
            if (may_be_in_isr && (p->trust != KCTL_VERIFIED || p->writing)) {
                return false;
            }
            if (p->state.leader == id && klist_n(p->replicas) > 1) {
                if (to) {
                    to[*n] = kctl_item(t, i);
                }
                ++*n;
            }
        }
    }
    return true;
}

void kctl_respond_to_shutdowns(struct kctl *c, struct kctl_out *out)
{
    for (int32_t i = 0; i < c->brokers_n; i++) {
        struct kctl_broker *b = &c->brokers[i];
        int32_t n = 0;
        if (!b->shutdown || !list_led(c, b->id, NULL, &n)) {
            continue;
        }
        struct kctl_item *items = arena_alloc(&out->mem, (size_t)(n + 1) * sizeof(*items));
        n = 0;
        list_led(c, b->id, items, &n);
        kctl_respond(out, b->shutdown, KERR_NONE, NULL, 0);
        out->actions[out->n - 1].response.items = items;
        out->actions[out->n - 1].response.items_n = n;
        b->shutdown = 0;
    }
}

// ---- AlterPartition

static int16_t check_alter(const struct kctl *c, const struct kctl_event *ev,
                           const struct kctl_topic *t)
{
    const struct kctl_broker *b = kctl_find_broker(c, ev->alter.broker);
    if (!b || (ev->alter.epoch >= 0 && ev->alter.epoch < b->epoch)) {
        return KERR_STALE_BROKER_EPOCH;
    }
    if (!t || t->deleting || ev->alter.partition < 0 || ev->alter.partition >= t->partitions_n) {
        return KERR_UNKNOWN_TOPIC_OR_PARTITION;
    }
    const struct kctl_partition *p = &t->partitions[ev->alter.partition];
    if (p->trust != KCTL_VERIFIED || p->writing) {
        return KERR_REQUEST_TIMED_OUT; // the leader retries
    }
    if (ev->alter.leader_epoch != p->state.epoch || p->state.leader != b->id) {
        return ev->alter.leader_epoch > p->state.epoch ? KERR_NOT_CONTROLLER
                                                       : KERR_FENCED_LEADER_EPOCH;
    }
    if (ev->alter.version != p->version) {
        return KERR_INVALID_UPDATE_VERSION;
    }
    const struct klist *replicas = p->remaining ? p->remaining : p->replicas;
    bool has_leader = false;
    for (int32_t i = 0; i < ev->alter.isr_n; i++) {
        const struct kctl_broker *member = kctl_find_broker(c, ev->alter.isr[i]);
        bool may_join = member && !member->stopping && !member->is_suspect &&
                        klist_has(replicas, member->id) && !klist_has(p->offline, member->id);
        if (!may_join && !klist_has(p->state.isr, ev->alter.isr[i])) {
            return KERR_INELIGIBLE_REPLICA;
        }
        has_leader |= member == b;
    }
    return has_leader ? KERR_NONE : KERR_INVALID_REQUEST;
}

void kctl_on_alter_isr(struct kctl *c, const struct kctl_event *ev, struct kctl_out *out)
{
    struct kctl_topic *t = kctl_find_topic(c, ev->alter.topic);
    int32_t i = ev->alter.partition;
    int16_t error = check_alter(c, ev, t);
    struct klist *isr = klist_new(ev->alter.isr, ev->alter.isr_n);
    bool done = (!error || error == KERR_INVALID_UPDATE_VERSION) &&
                klist_match(isr, t->partitions[i].state.isr); // a retry after a lost response
    error = done ? KERR_NONE : error;
    if (error == KERR_INVALID_UPDATE_VERSION) { // a new epoch brings the leader the version
        t->partitions[i].cause.stale_leader = true;
        kctl_mark(c, t);
    }
    if (error || done) {
        bool exists = t && i >= 0 && i < t->partitions_n;
        kctl_respond(out, ev->alter.request, error, exists ? t : NULL, i);
        klist_free(&isr);
        return;
    }
    struct kctl_partition *p = &t->partitions[i];
    p->writing = true;
    p->alter_request = ev->alter.request;
    p->next = (struct kctl_state){.leader = p->state.leader,
                                  .epoch = p->state.epoch,
                                  .isr = isr,
                                  .lossy_epoch = p->state.lossy_epoch};
    p->written_cause = (struct kctl_cause){0};
    kctl_write_state(c, t, i, out);
}
