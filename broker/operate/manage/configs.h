// SPDX-License-Identifier: Apache-2.0
//
// Reads and changes the settings of topics, brokers, loggers and groups.
#pragma once

#include "broker/operate/manage/manage.h"

// Kafka's resource types. The name of a broker or of its loggers is its id. The broker with the
// name "" has the defaults of all brokers.
enum kmanage_config_kind {
    KMANAGE_CONFIG_TOPIC = 2,
    KMANAGE_CONFIG_BROKER = 4,
    KMANAGE_CONFIG_LOGGER = 8,
    KMANAGE_CONFIG_CLIENT_METRICS = 16,
    KMANAGE_CONFIG_GROUP = 32
};

// "topic", "broker", "logger", "client-metrics", "group"
const char *kmanage_config_kind_name(enum kmanage_config_kind kind);
bool kmanage_config_kind_find(struct slice name, enum kmanage_config_kind *kind);

struct kmanage_setting {
    struct slice name;
    struct slice value;         // null: it is not set, or is a secret
    struct slice documentation; // null: it was not requested, or there is none
    const char *source; // topic, broker, all-brokers, file, default, logger, client-metrics, group
    bool is_own;        // it is set for this very resource, and can be removed from it
    bool is_read_only, is_sensitive;
};

struct kmanage_config {
    struct slice name;
    struct kfailure failure;
    struct kmanage_setting *settings; // sorted by name
    int32_t settings_n;
};

// {"kind": "topic", "resources": [{"name": "orders", "error": null, "settings": [SETTING]}]}
// SETTING: {"name": "retention.ms", "value": "60000", "source": "topic", "own": true,
//           "read_only": false, "sensitive": false, "documentation": null}
struct kmanage_configs {
    struct ktask task;
    enum kmanage_config_kind kind;
    const struct slice *names;
    int32_t names_n;
    struct slice *keys; // NULL: all
    int32_t keys_n;
    bool only_own, with_documentation;

    struct kmanage_config *resources; // sorted by name
    int32_t resources_n;

    struct kcall **calls; // private
    int32_t calls_n;
};

void kmanage_configs_begin(struct kmanage_configs *op);
void kmanage_configs_json(struct json *j, const struct kmanage_configs *op);
void kmanage_settings_json(struct json *j, const char *key, const struct kmanage_config *c);
// The value of a key as a number. `otherwise`: c is NULL, or has no such number.
int64_t kmanage_config_number(const struct kmanage_config *c, const char *key, int64_t otherwise);

enum kmanage_edit_kind { KMANAGE_SET, KMANAGE_UNSET, KMANAGE_APPEND, KMANAGE_SUBTRACT };

struct kmanage_edit {
    struct slice name, value;
    enum kmanage_edit_kind kind;
};

// Makes the same edits to each resource, and leaves its other settings alone. The result is
// written by kmanage_outcomes_json().
struct kmanage_alter_configs {
    struct ktask task;
    enum kmanage_config_kind kind;
    const struct slice *names;
    int32_t names_n;
    const struct kmanage_edit *edits;
    int32_t edits_n;
    bool is_dry_run;

    struct kmanage_outcomes outcomes;

    struct kcall **calls; // private
    int32_t calls_n;
};

void kmanage_alter_configs_begin(struct kmanage_alter_configs *op);
