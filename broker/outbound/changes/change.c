// SPDX-License-Identifier: Apache-2.0
#include "broker/outbound/changes/admin.h"

struct kcluster_change *kchange_message(struct kadmin *admin, enum kcluster_change_type type,
                                        struct slice topic)
{
    struct kcluster_change *message = kcluster_change_new(type, ++admin->last_id);
    message->topic.name = arena_copy(&message->mem, topic);
    return message;
}

void kchange_send(struct kadmin *admin, struct kcluster_change *message)
{
    admin->cluster.submit(admin->cluster.ctx, message);
}

void kchange_await(struct kadmin *admin, struct kchange *c, const struct kcluster_change *message,
                   kchange_done *done, void *owner)
{
    kchange_cancel(admin, c);
    *c = (struct kchange){.id = message->id, .is_open = true, .done = done, .owner = owner};
    c->key.name = slice_of(&c->id, sizeof(c->id));
    knames_put(&admin->changes, &c->key);
}

void kchange_cancel(struct kadmin *admin, struct kchange *c)
{
    if (c->is_open) {
        c->is_open = false;
        knames_del(&admin->changes, &c->key);
    }
}

void kchanges_on_result(struct kadmin *admin, const struct kcluster_update *result)
{
    struct slice id = slice_of(&result->change, sizeof(result->change));
    struct kchange *c = (struct kchange *)knames_get(&admin->changes, id);
    if (c) {
        kchange_cancel(admin, c);
        c->done(c->owner, result);
    }
}
