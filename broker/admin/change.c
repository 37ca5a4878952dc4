// SPDX-License-Identifier: Apache-2.0
#include "broker/admin/change.h"
#include "broker/admin/admin.h"

struct kcluster_ask *kadmin_make_ask(struct kadministration *admin, enum kcluster_ask_type type,
                                     struct slice topic)
{
    struct kcluster_ask *ask = kcluster_ask_new(type, ++admin->asks);
    ask->topic.name = arena_copy(&ask->mem, topic);
    return ask;
}

void kadmin_send(struct kadministration *admin, struct kcluster_ask *ask)
{
    admin->cluster.ask(admin->cluster.ctx, ask);
}

void kchange_await(struct kadministration *admin, struct kchange *c, const struct kcluster_ask *ask,
                   void (*done)(void *owner, const struct kcluster_news *result), void *owner)
{
    kchange_cancel(admin, c);
    *c = (struct kchange){.id = ask->id, .is_open = true, .done = done, .owner = owner};
    c->key.name = slice_of(&c->id, sizeof(c->id));
    knames_put(&admin->changes, &c->key);
}

void kchange_cancel(struct kadministration *admin, struct kchange *c)
{
    if (c->is_open) {
        c->is_open = false;
        knames_del(&admin->changes, &c->key);
    }
}

void kchanges_on_result(struct kadministration *admin, const struct kcluster_news *result)
{
    struct slice id = slice_of(&result->ask, sizeof(result->ask));
    struct kchange *c = (struct kchange *)knames_get(&admin->changes, id);
    if (c) {
        kchange_cancel(admin, c);
        c->done(c->owner, result);
    }
}
