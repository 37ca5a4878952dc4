// SPDX-License-Identifier: Apache-2.0
//
// Lays the settings that the cluster stores for brokers over those of server.properties. Kafka:
// DynamicBrokerConfig.
#pragma once

#include "base/log.h"
#include "broker/metadata/topic_config.h"

// A copy that can be changed. It shares the texts of the original; only its `mem` must be freed.
void kstored_copy(struct ksettings *to, const struct ksettings *from);

// Puts the valid keys in force, and logs a warning for each other key. Returns the settings that
// DescribeConfigs returns, in s->mem: all but those that would contradict a value in force.
struct kconfig kstored_apply(struct ksettings *s, struct kconfig stored, struct slice path,
                             const struct logger *log);

// Whether a client may store this value. False: `why` explains it.
bool kstored_check(const struct ksettings *file, struct kcluster_setting x, struct buf *why);
// The same for a node whose listeners and directories are unknown. `before` is the stored value.
bool kstored_check_for_other(const struct ksettings *file, struct kcluster_setting x,
                             struct slice before, struct buf *why);
// Whether the settings that result from the lists `after` violate no rule that those of `before`
// keep. Each has the list for all brokers, and then the list of one broker.
bool kstored_check_rules(const struct ksettings *file, const struct kconfig before[2],
                         const struct kconfig after[2], struct buf *why);
