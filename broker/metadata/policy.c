// SPDX-License-Identifier: Apache-2.0
#include "broker/metadata/policy.h"

#include "broker/config/remote.h"
#include "broker/metadata/metadata.h"

// Nothing creates a topic with an invalid name, and a long one would take long to match.
static bool is_exempt(const struct kmetadata *meta, struct slice name)
{
    return kpolicy_is_empty(&meta->config.policy) || !ktopic_name_is_valid(name) ||
           ktopic_name_is_internal(name) || kremote_settings_is_list(meta->set, name);
}

// An invalid value has no effect.
static struct ktopic_conf conf_of(const struct kmetadata *meta, struct kconfig c)
{
    struct ktopic_conf conf = meta->set->topic;
    for (int32_t i = 0; i < c.own_n; i++) {
        const struct ksetting *k = ktopic_setting_find(c.own[i].key);
        if (k && c.own[i].value.p) {
            ksetting_read(k, c.own[i].value, &conf, NULL);
        }
    }
    conf.segment_bytes =
        conf.internal_segment_bytes ? conf.internal_segment_bytes : conf.segment_bytes;
    return conf;
}

bool kpolicy_allows_topic(const struct kmetadata *meta, struct slice name, int64_t partitions,
                          int64_t replicas, struct kconfig own, struct buf *why)
{
    if (is_exempt(meta, name)) {
        return true;
    }
    struct ktopic_conf conf = conf_of(meta, own);
    return kpolicy_judge(&meta->config.policy, name, NULL,
                         (struct kpolicy_topic){partitions, replicas, &conf}, why);
}

bool kpolicy_allows_growth(const struct kmetadata *meta, struct slice name, int32_t partitions,
                           struct buf *why)
{
    const struct ktopic *t = ktopics_get(&meta->topics, name);
    struct kpolicy_topic before = {.partitions = t ? t->image->partitions_n : 0};
    return is_exempt(meta, name) || partitions <= before.partitions ||
           kpolicy_judge(&meta->config.policy, name, &before,
                         (struct kpolicy_topic){.partitions = partitions}, why);
}

// During a reassignment the partition counts with its former replicas, to which a cancellation
// would return it. Its present target may be repeated.
bool kpolicy_allows_replicas(const struct kmetadata *meta, struct slice name, int32_t partition,
                             int32_t replicas, struct buf *why)
{
    const struct ktopic *t = ktopics_get(&meta->topics, name);
    const struct kcluster_partition *p = t && partition >= 0 && partition < t->image->partitions_n
                                             ? &t->image->partitions[partition]
                                             : NULL;
    struct kpolicy_topic before = {.replicas = p ? p->replicas_n - p->adding_n : 0};
    return (p && replicas == p->replicas_n - p->removing_n) || is_exempt(meta, name) ||
           kpolicy_judge(&meta->config.policy, name, &before,
                         (struct kpolicy_topic){.replicas = replicas}, why);
}

// The value that a change leaves. Null: the default.
static struct slice result_of(const struct kmetadata *meta, struct kconfig own,
                              const struct kconfig_change *c, struct arena *mem)
{
    const struct ksetting *k = ktopic_setting_find(c->key);
    if (c->operation == KCONFIG_SET) {
        return c->value;
    }
    if (c->operation == KCONFIG_DELETE || !k) {
        return SLICE_NULL;
    }
    int8_t source;
    struct slice present = kconfig_value(meta, own, k, mem, &source);
    return k->type == KSETTING_CLEANUP ? kconfig_edit_list(meta, present, c, mem) : present;
}

bool kpolicy_allows_changes(const struct kmetadata *meta, struct slice name,
                            const struct kconfig_change *changes, int32_t n, bool keeps,
                            struct buf *why)
{
    if (is_exempt(meta, name)) {
        return true;
    }
    const struct ktopic *t = ktopics_get(&meta->topics, name);
    struct kconfig none = {0};
    struct kconfig own = t ? (struct kconfig){t->image->settings, t->image->settings_n} : none;
    struct arena mem = {0};
    struct kconfig_change *results = arena_alloc(&mem, (size_t)(n + 1) * sizeof(*results));
    for (int32_t i = 0; i < n; i++) {
        results[i] = (struct kconfig_change){changes[i].key,
                                             result_of(meta, own, &changes[i], &mem), KCONFIG_SET};
    }
    struct ktopic_conf before = conf_of(meta, own);
    struct ktopic_conf after = conf_of(meta, kconfig_after(keeps ? own : none, results, n, &mem));
    arena_fini(&mem);
    return kpolicy_judge(&meta->config.policy, name, &(struct kpolicy_topic){.conf = &before},
                         (struct kpolicy_topic){.conf = &after}, why);
}
