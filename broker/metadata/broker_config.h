// SPDX-License-Identifier: Apache-2.0
//
// Dynamic broker configuration. The cluster stores settings for one broker or for all brokers. The
// broker lays them over server.properties, its own last, and kmetadata.set points to the result.
//
// Each stored key without effect gets a warning in the log.
#pragma once

#include "broker/base/common.h"
#include "broker/config/topic_policy.h"
#include "broker/metadata/config_entries.h"

#define KBROKER_CONFIG_OF_ALL "brokers/<default>"

struct kfindings;

struct kbroker_config {
    const struct ksettings *file;
    struct ksettings in_force;
    struct kconfig_entries entries;
    struct kpolicy policy; // in the memory of `in_force`
    char own_path[32];
    struct kcommon_file of_cluster; // the values without those that are set for this broker alone
};

void kbroker_config_init(struct kmetadata *meta, const struct ksettings *file);
void kbroker_config_fini(struct kmetadata *meta);
// Puts the stored settings in force if the entity at `path` is a broker or has the common
// settings. Returns whether it is.
bool kbroker_config_on_entity(struct kmetadata *meta, struct slice path);
// Returns whether a new metadata.version has changed the defaults.
bool kbroker_config_on_features(struct kmetadata *meta);

// The entries are valid until the next update.
const struct kconfig_entries *kbroker_config_entries(const struct kmetadata *meta);
// The path for a resource's name: this broker's id, or empty for all brokers. Null: another name.
struct slice kbroker_config_path(const struct kmetadata *meta, struct slice name);
struct kconfig kbroker_config_stored(const struct kmetadata *meta, struct slice path);
void kbroker_config_find(const struct kmetadata *meta, struct kfindings *to); // files that disagree
