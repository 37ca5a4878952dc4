// SPDX-License-Identifier: Apache-2.0
#include "broker/server/image.h"

#include "broker/server/server.h"

static void apply_topic(struct kbroker *b, struct kcluster_news *n, struct kmetadata_delta *d)
{
    struct ktopic *t = ktopics_get(&b->topics, n->topic->name);
    // While the coordination service was away, another topic may have taken the name.
    if (t && (n->type == KCLUSTER_GONE || n->topic->created != t->is->created)) {
        ktopics_remove(&b->topics, t);
        d->removed_topic = t;
    }
    if (n->type == KCLUSTER_TOPIC) {
        d->topic = ktopics_put(b, n, &d->spent);
    }
}

static void apply_entity(struct kbroker *b, struct kcluster_news *n, struct kmetadata_delta *d)
{
    d->removed_entity = kentities_remove(&b->entities, n->topic->name);
    if (n->topic->settings_version) {
        d->entity = kentities_put(b, n);
        d->spent = NULL;
    }
    d->settings = kbroker_config_is(n->topic->name);
    if (d->settings) {
        kbroker_config_on_news(b);
        ktopics_configure(b);
    }
}

struct kmetadata_delta kmetadata_apply(struct kbroker *b, struct kcluster_news *n)
{
    struct kmetadata_delta d = {.spent = n};
    b->version++;
    if (n->type == KCLUSTER_BROKERS) {
        d.spent = b->brokers;
        d.brokers = true;
        b->brokers = n;
    } else if (n->type == KCLUSTER_CONTROLLER) {
        d.controller = true;
        b->controller = (int32_t)n->number;
    } else if (n->type == KCLUSTER_READY) {
        d.became_ready = b->ready = true;
    } else if (n->type == KCLUSTER_ENTITY) {
        apply_entity(b, n, &d);
    } else {
        apply_topic(b, n, &d);
    }
    return d;
}

void kmetadata_delta_fini(struct kmetadata_delta *d)
{
    ktopic_free(&d->removed_topic);
    kentity_free(&d->removed_entity);
    kcluster_news_free(&d->spent);
}
