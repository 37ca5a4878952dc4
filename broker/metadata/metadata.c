// SPDX-License-Identifier: Apache-2.0
#include "broker/metadata/metadata.h"
#include "broker/base/loop.h"

void kmetadata_init(struct kmetadata *meta, struct kloop *loop, const struct ksettings *file,
                    struct kbroker_self self)
{
    *meta = (struct kmetadata){
        .env = loop->env, .loop = loop, .set = file, .self = self, .controller = -1, .version = 1};
    ktopics_init(&meta->topics, meta->env->seed);
    kentities_init(&meta->entities, meta->env->seed);
    kbroker_config_init(meta);
}

void kmetadata_fini(struct kmetadata *meta)
{
    ktopics_fini(&meta->topics);
    kentities_fini(&meta->entities);
    kcluster_update_free(&meta->brokers);
    kbroker_config_fini(meta);
}

static void apply_topic(struct kmetadata *meta, struct kcluster_update *n,
                        struct kmetadata_delta *d)
{
    struct ktopic *t = ktopics_get(&meta->topics, n->topic->name);
    // While the coordination service was away, another topic may have taken the name.
    if (t && (n->type == KCLUSTER_TOPIC_DELETED || n->topic->created != t->image->created)) {
        ktopics_remove(&meta->topics, t);
        d->removed_topic = t;
    }
    if (n->type == KCLUSTER_TOPIC) {
        d->topic = ktopics_put(meta, n, &d->spent);
    }
}

static void apply_entity(struct kmetadata *meta, struct kcluster_update *n,
                         struct kmetadata_delta *d)
{
    d->removed_entity = kentities_remove(&meta->entities, n->topic->name);
    if (n->topic->settings_version) {
        d->entity = kentities_put(meta, n);
        d->spent = NULL;
    }
    d->settings = kbroker_config_is(n->topic->name);
    if (d->settings) {
        kbroker_config_reload(meta);
        ktopics_configure(meta);
    }
}

struct kmetadata_delta kmetadata_apply(struct kmetadata *meta, struct kcluster_update *n)
{
    struct kmetadata_delta d = {.spent = n};
    meta->version++;
    if (n->type == KCLUSTER_BROKERS) {
        d.spent = meta->brokers;
        d.brokers = true;
        meta->brokers = n;
    } else if (n->type == KCLUSTER_CONTROLLER) {
        d.controller = true;
        meta->controller = (int32_t)n->number;
    } else if (n->type == KCLUSTER_READY) {
        d.became_ready = meta->ready = true;
    } else if (n->type == KCLUSTER_ENTITY) {
        apply_entity(meta, n, &d);
    } else {
        apply_topic(meta, n, &d);
    }
    return d;
}

void kmetadata_delta_fini(struct kmetadata_delta *d)
{
    ktopic_free(&d->removed_topic);
    kentity_free(&d->removed_entity);
    kcluster_update_free(&d->spent);
}
