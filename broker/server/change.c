// SPDX-License-Identifier: Apache-2.0
#include "broker/server/change.h"

#include "broker/server/server.h"

struct kcluster_ask *kadmin_make_ask(struct kbroker *b, enum kcluster_ask_type type,
                                     struct slice topic)
{
    struct kcluster_ask *ask = kcluster_ask_new(type, ++b->asks);
    ask->topic.name = arena_copy(&ask->mem, topic);
    return ask;
}

void kadmin_send(struct kbroker *b, struct kcluster_ask *ask)
{
    b->cluster.ask(b->cluster.ctx, ask);
}

void kchange_await(struct kbroker *b, struct kchange *c, const struct kcluster_ask *ask,
                   void (*done)(void *owner, const struct kcluster_news *result), void *owner)
{
    kchange_cancel(b, c);
    *c = (struct kchange){.id = ask->id, .is_open = true, .done = done, .owner = owner};
    c->key.name = slice_of(&c->id, sizeof(c->id));
    knames_put(&b->changes, &c->key);
}

void kchange_cancel(struct kbroker *b, struct kchange *c)
{
    if (c->is_open) {
        c->is_open = false;
        knames_del(&b->changes, &c->key);
    }
}

void kchanges_on_result(struct kbroker *b, const struct kcluster_news *result)
{
    struct slice id = slice_of(&result->ask, sizeof(result->ask));
    struct kchange *c = (struct kchange *)knames_get(&b->changes, id);
    if (c) {
        kchange_cancel(b, c);
        c->done(c->owner, result);
    }
}
