// SPDX-License-Identifier: Apache-2.0
#include "broker/base/features.h"

#include "base/must.h"

const struct kfeatures kfeatures_supported = {
    .levels[KFEATURE_GROUP] = 1,

    .levels[KFEATURE_TRANSACTION] = KTXN_VERSION_2,

    .levels[KFEATURE_SHARE] = 2,

    .levels[KFEATURE_ELR] = 1,

    .levels[KFEATURE_STREAMS] = 1,
};

const char *kfeature_name(enum kfeature feature)
{
    static const char *const names[KFEATURES] = {
        [KFEATURE_GROUP] = "group.version",     [KFEATURE_TRANSACTION] = "transaction.version",
        [KFEATURE_SHARE] = "share.version",     [KFEATURE_ELR] = "eligible.leader.replicas.version",
        [KFEATURE_STREAMS] = "streams.version",
    };
    must(feature < KFEATURES);
    return names[feature];
}

enum kfeature kfeature_find(struct slice name)
{
    enum kfeature f = 0;
    while (f < KFEATURES && !slice_eq_str(name, kfeature_name(f))) {
        f++;
    }
    return f;
}

bool kfeature_is_only_of_kafka(struct slice name)
{
    return slice_eq_str(name, "kraft.version");
}

bool kfeatures_same_levels(const struct kfeatures *a, const struct kfeatures *b)
{
    return memcmp(a->levels, b->levels, sizeof(a->levels)) == 0;
}

bool kfeatures_limit(struct kfeatures *f, const struct kfeatures *most)
{
    bool was_higher = false;
    for (enum kfeature i = 0; i < KFEATURES; i++) {
        if (f->levels[i] > most->levels[i]) {
            f->levels[i] = most->levels[i];
            was_higher = true;
        }
    }
    return was_higher;
}

void kfeatures_overlay(struct kfeatures *f, const struct kfeatures *changes)
{
    for (enum kfeature i = 0; i < KFEATURES; i++) {
        if (changes->levels[i] >= 0) {
            f->levels[i] = changes->levels[i];
        }
    }
    if (changes->metadata_version) {
        f->metadata_version = changes->metadata_version;
    }
    if (changes->kraft_version) {
        f->kraft_version = changes->kraft_version;
    }
}

void kfeatures_fmt(struct buf *b, const char *prefix, const struct kfeatures *f,
                   const struct kfeatures *other)
{
    for (enum kfeature i = 0; i < KFEATURES; i++) {
        if (f->levels[i] != other->levels[i]) {
            buf_fmt(b, "%s%s=%d", prefix, kfeature_name(i), f->levels[i]);
        }
    }
}
