// SPDX-License-Identifier: Apache-2.0
//
// What DescribeConfigs returns for a broker: for each key its value, and every place where it is
// set. The entries are built when the settings change, so a request only has to look them up.
// Kafka: ConfigHelper.
#pragma once

#include "broker/metadata/topic_config.h"
#include "broker/wire/api.h"

struct kconfig_entry {
    struct kname name;
    const struct ksetting *row; // NULL: the key is unknown
    struct slice value;         // null: it has none, or it is sensitive
    int8_t source;
    bool is_sensitive;
    struct describe_configs_response_synonym *synonyms; // the synonym in force comes first
    int32_t synonyms_n;
};

struct kconfig_list {
    struct knames by_key;
    struct kname **sorted;
};

struct kconfig_entries {
    struct kconfig_list of_broker;
    struct kconfig_list of_cluster; // only what is stored for all brokers
    struct kconfig_entry *of_topic; // for each of ktopic_settings, if a topic does not set it
    struct arena mem;
};

// `own` and `of_all` are what is stored for this broker and for all brokers. `common` replaces
// values of the file. The entries point into them and into the settings, which are those in force.
void kconfig_entries_init(struct kconfig_entries *e, const struct ksettings *s, struct kconfig own,
                          struct kconfig of_all, struct kconfig common, uint64_t seed);
void kconfig_entries_fini(struct kconfig_entries *e);
