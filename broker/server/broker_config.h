// SPDX-License-Identifier: Apache-2.0
//
// The configuration of brokers at run time. The defaults of topics can be changed: what
// topic_settings.def has a broker's key for. The cluster keeps the changes, for one broker or for
// all of them. They stand above server.properties. The rates of replication throttles and the pause
// of compaction can be set, too. Keys that have no effect in the file are kept without effect.
#pragma once

#include "broker/server/admin.h"
#include "broker/server/topic_config.h"

#define KCONFIG_BACKOFF "log.cleaner.backoff.ms"

// From here on, b->set points to the settings in force.
void kbroker_config_init(struct kbroker *b);
void kbroker_config_fini(struct kbroker *b);

// The limits of connections. INT32_MAX stands for no limit.
struct kconnection_limits {
    int64_t count_max, rate_max; // max.connections and max.connection.creation.rate
    struct {
        int64_t count_max, rate_max;
    } of_listener[KLISTENERS_MAX]; // the same keys behind listener.name.NAME.
    int64_t per_ip_max;            // max.connections.per.ip
    struct slice per_ip_overrides; // for ksetting_next_override(); valid until the next news
};

// The limits in force. They can only change in kbroker_config_on_news().
struct kconnection_limits kbroker_config_connection_limits(const struct kbroker *b);
int64_t kbroker_config_backoff_ms(const struct kbroker *b, int8_t *source); // in force
// The values in force have changed: all topics follow. After news of a broker's settings.
void kbroker_config_on_news(struct kbroker *b);
// Whether it is a broker's path among the entities.
bool kbroker_config_is(struct slice path);

// A path for the name of a resource: a number, or nothing for all brokers. Null: it is another one.
struct slice kbroker_config_path(const struct kbroker *b, struct slice name, struct arena *a);
// keep: the settings that are not named stay.
void kbroker_config_alter(struct kbroker *b, struct kadmin *a, struct kadmin_item *i,
                          struct kconfig_change *changes, int32_t n, bool keep, bool only_check);
