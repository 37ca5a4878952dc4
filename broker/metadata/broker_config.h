// SPDX-License-Identifier: Apache-2.0
//
// The configuration of brokers at run time. The cluster stores changes for one broker or for all of
// them. The broker lays them over server.properties, its own last, and b->set has the result.
//
// Each stored key without effect gets a warning in the log.
#pragma once
#include "broker/metadata/config_entries.h"
#include "broker/metadata/topic_config.h"

struct kmetadata;

#define KBROKER_CONFIG_OF_ALL "brokers/<default>"

struct kbroker_config {
    const struct ksettings *file;
    struct ksettings in_force;
    struct kconfig_entries entries;
    char own_path[32];
};

// From here on, b->set points to the settings in force.
void kbroker_config_init(struct kmetadata *meta);
void kbroker_config_fini(struct kmetadata *meta);
// Puts what is stored in force. After news of a broker's settings.
void kbroker_config_reload(struct kmetadata *meta);
// Whether it is a broker's path among the entities.
bool kbroker_config_is(struct slice path);

// Valid until the next news.
const struct kconfig_entries *kbroker_config_entries(const struct kmetadata *meta);

// A path for the name of a resource: a number, or nothing for all brokers. Null: it is another one.
struct slice kbroker_config_path(const struct kmetadata *meta, struct slice name);
struct kconfig kbroker_config_stored(const struct kmetadata *meta, struct slice path);
