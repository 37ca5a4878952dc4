// SPDX-License-Identifier: Apache-2.0
//
// The settings of groups. A group's own values are the entity groups/G, which exists independently
// of the group, and ends with its last value. Kafka: GroupConfig.
#pragma once

#include "broker/base/group_config.h"
#include "broker/metadata/topic_config.h"

#define KGROUP_CONFIG_FOLDER "groups/"

struct kgroup_setting {
    struct ksetting row; // `topic_key` is the group's key, and `key` the broker's or ""
    // Offsets in struct ksettings of the default and of the bounds. 0: the row has none.
    size_t default_at, min_at, max_at;
};

extern const struct kgroup_setting kgroup_settings[];
extern const size_t kgroup_settings_n;

// A value that the broker's bounds do not allow any more counts as the nearest bound.
struct kgroup_config kgroup_config_of(const struct kmetadata *meta, struct slice group_id);

struct slice kgroup_config_path(struct slice group_id, struct arena *a);
struct kconfig kgroup_config_stored(const struct kmetadata *meta, struct slice group_id);
struct slice kgroup_config_default(const struct kmetadata *meta, const struct kgroup_setting *k,
                                   struct arena *a);
// Whether a group can have these values together. False: `why` explains it.
bool kgroup_config_check(const struct kmetadata *meta, struct kconfig own, struct buf *why);
