// SPDX-License-Identifier: Apache-2.0
//
// The features: the administrator's requests, and the checks. A new cluster has the highest levels.
// A broker that serves clients has levels, all brokers have the same ones in the same epoch, and a
// broker's epoch never falls, also over a restart.
#include "broker/server/parts.h"
#include "sim/broker/user.h"

enum { UPGRADE = 1, DOWNGRADE = 2 };

void broker_check_features(struct broker *b)
{
    struct cluster *c = b->host->cluster;
    struct report *report = &c->w->report;
    const struct kmetadata *meta = &b->run.broker->meta;
    const struct kfeatures *f = &meta->features;
    if (!f->epoch && !meta->ready) {
        return;
    }
    if (!f->epoch || f->epoch < b->features_epoch) {
        report_fail(report, "the epoch of the features has fallen at broker %d", b->id);
    } else if (!c->features.epoch && !c->w->kafka &&
               !kfeatures_same_levels(f, &kfeatures_supported)) {
        report_fail(report, "the new cluster lacks features");
    } else if (f->epoch == c->features.epoch && !kfeatures_same_levels(f, &c->features)) {
        report_fail(report, "broker %d has other features than another in the same epoch", b->id);
    }
    b->features_epoch = f->epoch;
    if (f->epoch > c->features.epoch) {
        c->features = *f;
    }
}

static struct kfeatures wanted_levels(struct user *u)
{
    const struct cluster *c = u->cluster;
    if (c->feature_plan == FEATURES_OFF) {
        return (struct kfeatures){0};
    }
    if (c->feature_plan == FEATURES_STAY || c->stage != STAGE_STORM || c->trial.kind != FAULTS) {
        return kfeatures_supported;
    }
    struct kfeatures wanted = c->features;
    for (enum kfeature f = 0; f < KFEATURES; f++) {
        if (world_chance(u->w, 1, 10)) {
            wanted.levels[f] =
                (int16_t)world_below(u->w, (uint64_t)kfeatures_supported.levels[f] + 1);
        }
    }
    return wanted;
}

bool user_updates_features(struct user *u)
{
    struct kfeatures wanted = wanted_levels(u);
    struct update_features_request_feature_update updates[KFEATURES];
    struct update_features_request q = {.timeout_ms = BROKER_TIMEOUT_MS,
                                        .feature_updates = updates};
    for (enum kfeature f = 0; f < KFEATURES; f++) {
        int16_t level = u->cluster->features.levels[f];
        if (wanted.levels[f] != level) {
            updates[q.feature_updates_n++] = (struct update_features_request_feature_update){
                .feature = slice_str(kfeature_name(f)),
                .max_version_level = wanted.levels[f],
                .upgrade_type = wanted.levels[f] > level ? UPGRADE : DOWNGRADE};
        }
    }
    if (q.feature_updates_n) {
        user_ask(u, u->controller, KAPI_update_features, 2, &q);
    }
    return q.feature_updates_n > 0;
}
