// SPDX-License-Identifier: Apache-2.0
//
// Kafka: Formatter.calculateEffectiveFeatureLevels, Feature.defaultLevel.
#include "broker/cluster/format/levels.h"

#include <stdlib.h>

#include "broker/config/setting_table.h"

enum { OLDEST_RELEASE = 303, LAST_STEP = 99 };

// From which release on Kafka formats with a level. 4.0-IV2 is release 400, step 2.
static const struct start {
    enum kfeature feature;
    int16_t level;
    int release, step;
    int metadata_version; // Kafka's number for that release and step
} starts[] = {
    {KFEATURE_GROUP, 1, 400, 0, 22},   {KFEATURE_TRANSACTION, 2, 400, 2, 24},
    {KFEATURE_ELR, 1, 401, 0, 26},     {KFEATURE_SHARE, 1, 402, 0, 28},
    {KFEATURE_STREAMS, 1, 402, 1, 29}, {KFEATURE_SHARE, 2, 404, 0, 31},
};
enum { STARTS = sizeof(starts) / sizeof(*starts) };

static bool read_release(const char *text, struct kfeatures *f, struct buf *why)
{
    int64_t release = ksetting_version(slice_str(text));
    const char *suffix = strstr(text, "-IV");
    long step = suffix ? strtol(suffix + 3, NULL, 10) : LAST_STEP;
    if (release < OLDEST_RELEASE) {
        buf_fmt(why, "--release-version %s: must be a release of Kafka from 3.3 on, such as 4.4",
                text);
        return false;
    }
    memset(f->levels, 0, sizeof(f->levels));
    for (const struct start *s = starts; s < starts + STARTS; s++) {
        if (release > s->release || (release == s->release && step >= s->step)) {
            f->levels[s->feature] = s->level;
        }
    }
    return true;
}

static void take_metadata_version(int64_t version, struct kfeatures *f)
{
    memset(f->levels, 0, sizeof(f->levels));
    for (const struct start *s = starts; s < starts + STARTS && s->metadata_version <= version;
         s++) {
        f->levels[s->feature] = s->level;
    }
}

// Sets a level of *named, or those of *base for metadata.version.
static bool read_feature(const char *text, struct kfeatures *base, struct kfeatures *named,
                         struct buf *notes, struct buf *why)
{
    struct slice rest = slice_str(text), name = ksetting_next_word(&rest, '=');
    enum kfeature f = kfeature_find(name);
    int64_t level;
    if (!ksetting_read_rate(rest, &level)) {
        buf_fmt(why, "--feature %s: must be NAME=LEVEL, with a number from 0", text);
    } else if (slice_eq_str(name, "metadata.version")) {
        take_metadata_version(level, base);
    } else if (kfeature_is_only_of_kafka(name)) {
        buf_fmt(notes, "--feature %s has no effect: only Kafka has this feature\n", text);
    } else if (f == KFEATURES) {
        buf_fmt(why, "--feature %s: there is no such feature; the highest levels are", text);
        kfeatures_fmt(why, " ", &kfeatures_supported, &(struct kfeatures){0});
    } else if (level > kfeatures_supported.levels[f]) {
        buf_fmt(why, "--feature %s: the highest level is %d", text, kfeatures_supported.levels[f]);
    } else {
        named->levels[f] = (int16_t)level;
    }
    return !why->n;
}

bool kformat_levels_choose(const char *release, const char *const *features, size_t features_n,
                           struct kfeatures *f, struct buf *notes, struct buf *why)
{
    struct kfeatures named = {0};
    for (enum kfeature i = 0; i < KFEATURES; i++) {
        named.levels[i] = -1;
    }
    *f = kfeatures_supported;
    bool good = !release || read_release(release, f, why);
    for (size_t i = 0; i < features_n && good; i++) {
        good = read_feature(features[i], f, &named, notes, why);
    }
    kfeatures_overlay(f, &named);
    kfeatures_limit(f, &kfeatures_supported);
    f->epoch = release || features_n;
    return good;
}
