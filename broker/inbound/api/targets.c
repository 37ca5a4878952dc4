// SPDX-License-Identifier: Apache-2.0
#include "broker/inbound/api/targets.h"

#include "broker/metadata/rules.h"

struct progress {
    const void *response;
    int16_t *error;
    struct slice *message;
    struct kcluster_change *change; // until it is sent
    enum kcluster_change_type type;
    struct kcluster_target *open; // the targets that the metadata does not show yet
    int32_t open_n;
};

// Whether a partition has the replicas of the target, or is being reassigned to them.
static bool has_target_replicas(const struct kcluster_partition *p,
                                const struct kcluster_target *target)
{
    return p->replicas_n - p->removing_n == target->replicas_n &&
           memcmp(p->replicas, target->replicas,
                  (size_t)target->replicas_n * sizeof(*target->replicas)) == 0;
}

static bool is_reached(const struct khandlers *h, enum kcluster_change_type type,
                       const struct kcluster_target *target)
{
    const struct ktopic *t = ktopic_with_partition(h, target->topic, target->partition);
    if (!t || t->image->deleting) {
        return true;
    }
    const struct kcluster_partition *p = &t->image->partitions[target->partition];
    if (type == KCLUSTER_REASSIGN) {
        return has_target_replicas(p, target);
    }
    return type == KCLUSTER_UNCLEAN ? p->leader >= 0 : p->replicas_n && p->leader == p->replicas[0];
}

static bool is_shown(const struct kpending *op)
{
    struct khandlers *h = krequest_of(op->owner)->handlers;
    struct progress *x = op->context;
    while (x->open_n && is_reached(h, x->type, &x->open[x->open_n - 1])) {
        x->open_n--;
    }
    return x->open_n == 0;
}

static void begin(struct kpending *op, int32_t index)
{
    struct progress *x = op->context;
    kpending_send(&op->items[index], x->change);
    x->change = NULL;
}

static void finish(struct kpending *op)
{
    struct progress *x = op->context;
    kcluster_change_free(&x->change);
    *x->error = op->items[0].error;
    if (x->message) {
        *x->message = op->items[0].text;
    }
    krequest_respond(op->owner, x->response);
}

void ktargets_serve(struct khandlers *h, struct krequest *r, struct kcluster_change *change,
                    const void *response, int16_t *error, struct slice *message, int32_t timeout_ms)
{
    if (!change->targets_n) {
        kcluster_change_free(&change);
        krequest_respond(r, response);
        return;
    }
    struct progress *x = arena_alloc(&r->mem, sizeof(*x));
    *x = (struct progress){.response = response,
                           .error = error,
                           .message = message,
                           .change = change,
                           .type = change->type,
                           .open_n = change->targets_n};
    x->open = arena_alloc(&r->mem, (size_t)x->open_n * sizeof(*x->open));
    for (int32_t i = 0; i < x->open_n; i++) {
        const struct kcluster_target *target = &change->targets[i];
        x->open[i] = *target;
        x->open[i].topic = arena_copy(&r->mem, target->topic);
        x->open[i].replicas = kcluster_ids_copy(&r->mem, target->replicas, target->replicas_n);
    }
    struct kpending *op = kpending_of(r, 1, finish);
    op->context = x;
    op->is_shown = is_shown;
    if (krules_of(h->meta)->moves_only_at_controller) {
        kpending_refuse(op, &op->items[0], KERR_NOT_CONTROLLER, "the controller is broker %d",
                        h->meta->controller);
    } else {
        op->begin = begin;
        op->is_limited = true;
    }
    kpending_serve(op, timeout_ms);
}
