// SPDX-License-Identifier: Apache-2.0
//
// UpdateFeatures: raises and lowers the levels of features, all or none of them. Any broker serves
// it. Version 1 added validate_only and the type of the update, and version 2 has only one error.
// Kafka: FeatureControlManager.
#include "broker/config/roles.h"
#include "broker/inbound/api/features.h"
#include "broker/inbound/api/handlers.h"
#include "broker/metadata/brokers.h"
#include "broker/metadata/rules.h"
#include "broker/outbound/changes/change.h"

enum update_type { UPGRADE = 1, SAFE_DOWNGRADE, UNSAFE_DOWNGRADE }; // on the wire

struct kfeatures kfeatures_told(const struct kmetadata *meta)
{
    return krules_of(meta)->has_metadata_version ? meta->features
                                                 : kroles_features(meta->set, meta->features);
}

static int8_t type_of(const struct krequest *r,
                      const struct update_features_request_feature_update *u)
{
    if (r->head.version > 0) {
        return u->upgrade_type;
    }
    return u->allow_downgrade ? SAFE_DOWNGRADE : UPGRADE;
}

// ---- checks. If one fails, `why` explains it.

// The features of a broker that does not run are unknown: it may come back as any release.
static bool check_absent_brokers(const struct kmetadata *meta, struct buf *why)
{
    size_t at = 0;
    for (const struct ktopic *t; (t = ktopics_next(&meta->topics, &at));) {
        for (int32_t i = 0; i < t->image->partitions_n; i++) {
            const struct kcluster_partition *p = &t->image->partitions[i];
            for (int32_t k = 0; k < p->replicas_n; k++) {
                if (!kbrokers_find(meta, p->replicas[k])) {
                    buf_fmt(why,
                            "Broker %d has a replica of %.*s-%d and does not run. Start it, or "
                            "reassign its partitions.",
                            p->replicas[k], SLICE_ARG(t->image->name), i);
                    return false;
                }
            }
        }
    }
    return true;
}

static bool check_brokers(const struct kmetadata *meta, enum kfeature f, int16_t level,
                          struct buf *why)
{
    for (int32_t i = 0; i < meta->brokers->brokers_n; i++) {
        const struct kcluster_broker *b = &meta->brokers->brokers[i];
        if (b->supported.levels[f] < level) {
            buf_fmt(why, "Broker %d only supports versions 0-%d.", b->id, b->supported.levels[f]);
            return false;
        }
    }
    return check_absent_brokers(meta, why);
}

// `kafka-features --release-version` also names the features that only Kafka has.
static void explain_unknown(const struct krequest *r, struct buf *why)
{
    const struct update_features_request *q = r->msg;
    struct kfeatures named = r->handlers->meta->features;
    for (int32_t i = 0; i < q->feature_updates_n; i++) {
        enum kfeature f = kfeature_find(q->feature_updates[i].feature);
        if (f < KFEATURES) {
            named.levels[f] = q->feature_updates[i].max_version_level;
        }
    }
    buf_fmt(why, "reeve-broker does not support this feature.");
    if (!kfeatures_same_levels(&named, &r->handlers->meta->features)) {
        buf_fmt(why, " Name only the others:");
        kfeatures_fmt(why, " --feature ", &named, &r->handlers->meta->features);
    }
}

static bool check_direction(int8_t type, int16_t from, int16_t to, struct buf *why)
{
    if (to < from && type == UPGRADE) {
        buf_fmt(why, "Can't downgrade the version of this feature without setting the upgrade type "
                     "to either safe or unsafe downgrade.");
    } else if (to > from && type != UPGRADE) {
        buf_fmt(why, "Can't downgrade to a newer version.");
    } else {
        return true;
    }
    return false;
}

static bool check_range(int16_t level, int lowest, int highest, struct buf *why)
{
    if (level < lowest || level > highest) {
        buf_fmt(why, "This cluster only supports versions %d-%d.", lowest, highest);
    }
    return level >= lowest && level <= highest;
}

// Notes the level in *next. metadata.version and kraft.version need nothing of the brokers. A
// metadata.version that was never set can get any level, as `upgrade --release-version` needs it.
static bool check_update(const struct krequest *r,
                         const struct update_features_request_feature_update *u,
                         struct kfeatures *next, struct buf *why)
{
    const struct kmetadata *meta = r->handlers->meta;
    struct kfeatures told = kfeatures_told(meta);
    enum kfeature f = kfeature_find(u->feature);
    int16_t level = u->max_version_level;
    int8_t type = type_of(r, u);
    if (type < UPGRADE || type > UNSAFE_DOWNGRADE) {
        buf_fmt(why, "There is no such type of update.");
    } else if (level < 0) {
        buf_fmt(why, "A level cannot be negative.");
    } else if (f < KFEATURES) {
        next->levels[f] = level;
        return check_direction(type, told.levels[f], level, why) &&
               (level <= told.levels[f] || check_brokers(meta, f, level, why));
    } else if (told.metadata_version && slice_eq_str(u->feature, "metadata.version")) {
        next->metadata_version = level;
        return check_range(level, KMETADATA_VERSION_FIRST, KMETADATA_VERSION_MAX, why) &&
               (!meta->features.metadata_version ||
                check_direction(type, told.metadata_version, level, why));
    } else if (told.metadata_version && level && slice_eq_str(u->feature, "kraft.version")) {
        next->kraft_version = level;
        return check_range(level, 0, KKRAFT_VERSION_MAX, why) &&
               check_direction(type, told.kraft_version, level, why);
    } else if (told.kraft_version && slice_eq_str(u->feature, "kraft.version")) {
        buf_fmt(why, "This feature cannot be lowered.");
    } else if (level == 0 && kfeature_is_only_of_kafka(u->feature)) {
        return true;
    } else {
        explain_unknown(r, why);
    }
    return false;
}

// The last update of a feature counts.
static bool is_replaced(const struct update_features_request *q, int32_t i)
{
    for (int32_t k = i + 1; k < q->feature_updates_n; k++) {
        if (slice_eq(q->feature_updates[k].feature, q->feature_updates[i].feature)) {
            return true;
        }
    }
    return false;
}

static bool is_known(struct slice name)
{
    return kfeature_find(name) < KFEATURES || kfeature_is_only_of_kafka(name) ||
           slice_eq_str(name, "metadata.version");
}

// Fills *next as KCLUSTER_SET_FEATURES needs it. The first unknown name ends the loop, so
// is_replaced() passes over the list once for each known one.
static bool check(const struct krequest *r, struct kfeatures *next, struct buf *why)
{
    enum { NAME_SHOWN_MAX = 100 };
    const struct update_features_request *q = r->msg;
    for (enum kfeature f = 0; f < KFEATURES; f++) {
        next->levels[f] = -1;
    }
    for (int32_t i = 0; i < q->feature_updates_n; i++) {
        const struct update_features_request_feature_update *u = &q->feature_updates[i];
        if (is_known(u->feature) && is_replaced(q, i)) {
            continue;
        }
        size_t shown = u->feature.n < NAME_SHOWN_MAX ? u->feature.n : NAME_SHOWN_MAX;
        buf_clear(why);
        buf_fmt(why,
                "The update failed for all features since the following feature had an error: "
                "Invalid update version %d for feature %.*s. ",
                u->max_version_level, SLICE_ARG(slice_head(u->feature, shown)));
        if (!check_update(r, u, next, why)) {
            return false;
        }
    }
    return true;
}

// ---- the request

static bool is_in_force(const struct kpending *op)
{
    return op->admin->meta->features.epoch >= op->items[0].settings;
}

static void finish(struct kpending *op)
{
    struct krequest *r = op->owner;
    const struct update_features_request *q = r->msg;
    struct update_features_response *out = krequest_make(r, &kmsg_update_features_response, 1);
    out->error_code = op->items[0].error;
    out->error_message = op->items[0].text;
    KLIST_MAKE(r, out->results, update_features_response_result,
               out->error_code ? 0 : q->feature_updates_n);
    for (int32_t i = 0; i < out->results_n; i++) {
        out->results[i].feature = q->feature_updates[i].feature;
        out->results[i].error_message = SLICE_NULL;
    }
    krequest_respond(r, out);
}

void kserve_update_features(struct khandlers *h, struct krequest *r)
{
    const struct update_features_request *q = r->msg;
    struct kpending *op = kpending_of(r, 1, finish);
    struct kfeatures next = {0};
    struct buf why = {0};
    if (!check(r, &next, &why)) {
        kpending_refuse(op, op->items, KERR_INVALID_UPDATE_VERSION, "%.*s",
                        SLICE_ARG(buf_slice(&why)));
    } else if (q->validate_only || !q->feature_updates_n) {
        op->items[0].done = true;
    } else {
        struct kcluster_change *c = kchange_message(h->admin, KCLUSTER_SET_FEATURES, SLICE_NULL);
        c->features = next;
        op->is_shown = is_in_force;
        op->is_limited = true;
        kpending_send(op->items, c);
    }
    buf_fini(&why);
    kpending_serve(op, q->timeout_ms > 0 ? q->timeout_ms : KPENDING_TIMEOUT_MS);
}
