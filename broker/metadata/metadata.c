// SPDX-License-Identifier: Apache-2.0
#include "broker/metadata/metadata.h"

#include "broker/metadata/brokers.h"

void kmetadata_init(struct kmetadata *meta, struct kloop *loop, const struct ksettings *file,
                    struct kbroker_self self)
{
    *meta = (struct kmetadata){.env = loop->env, .self = self, .controller = -1, .version = 1};
    ktopics_init(&meta->topics, meta->env->seed);
    knames_init(&meta->entities.table, meta->env->seed);
    kbroker_config_init(meta, file);
    kchronicle_init(meta, loop);
}

void kmetadata_fini(struct kmetadata *meta)
{
    kchronicle_fini(&meta->chronicle);
    ktopics_fini(&meta->topics);
    kleaders_fini(&meta->leaders);
    kentities_fini(&meta->entities);
    kcluster_update_free(&meta->brokers);
    kcluster_update_free(&meta->versions);
    kbroker_config_fini(meta);
}

// Whether the other brokers can see this process, and expect it to answer their heartbeats.
static bool is_watched(const struct kmetadata *meta)
{
    const struct kcluster_broker *self = kbrokers_find(meta, meta->self.id);
    return self && self->process && self->process == meta->self.process;
}

struct kmetadata_delta kmetadata_apply(struct kmetadata *meta, struct kcluster_update *n)
{
    struct kmetadata_delta d = {.spent = n, .is_after_gap = n->is_after_gap};
    kchronicle_on_update(meta, n);
    meta->version++;
    if (n->type == KCLUSTER_BROKERS) {
        d.spent = meta->brokers;
        d.brokers = true;
        kbrokers_apply(meta, n);
        meta->has_entities |= is_watched(meta);
    } else if (n->type == KCLUSTER_VERSIONS) {
        d.spent = meta->versions;
        meta->versions = n;
    } else if (n->type == KCLUSTER_CONTROLLER) {
        d.controller = true;
        meta->controller = (int32_t)n->number;
    } else if (n->type == KCLUSTER_FEATURES) {
        d.features = !kfeatures_same_levels(&meta->features, &n->features);
        d.ends_transactions_2 = meta->features.levels[KFEATURE_TRANSACTION] >= KTXN_VERSION_2 &&
                                n->features.levels[KFEATURE_TRANSACTION] < KTXN_VERSION_2;
        meta->features = n->features;
        d.settings = kbroker_config_on_features(meta);
    } else if (n->type == KCLUSTER_READY) {
        d.became_ready = meta->ready = meta->has_entities = true;
    } else if (n->type == KCLUSTER_ENTITY) {
        kentities_apply(meta, n, &d);
        d.settings = kbroker_config_on_entity(meta, n->topic->name);
    } else {
        ktopics_apply(meta, n, &d);
    }
    if (d.settings) {
        ktopics_configure(meta);
    }
    return d;
}

void kmetadata_delta_fini(struct kmetadata_delta *d)
{
    ktopic_free(&d->removed_topic);
    kentity_free(&d->removed_entity);
    kcluster_update_free(&d->spent);
}

const struct kcluster_api *kmetadata_controller_api(const struct kmetadata *meta, int16_t key)
{
    for (int32_t i = 0; meta->versions && i < meta->versions->apis_n; i++) {
        if (meta->versions->apis[i].key == key) {
            return &meta->versions->apis[i];
        }
    }
    return NULL;
}
