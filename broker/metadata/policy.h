// SPDX-License-Identifier: Apache-2.0
//
// Applies the policy in force (config/topic_policy.h) to each kind of change. The brokers' own
// topics are exempt. False: the change is refused, and `why` quotes the rule.
#pragma once

#include "broker/metadata/topic_config.h"

// A number below 1 is left to Kafka's controllers, and is not judged.
bool kpolicy_allows_topic(const struct kmetadata *meta, struct slice name, int64_t partitions,
                          int64_t replicas, struct kconfig own, struct buf *why);

// Kafka's controllers may have a topic that this broker does not know yet. Such a topic counts as
// one with the default settings, whose numbers are within the bounds.
bool kpolicy_allows_growth(const struct kmetadata *meta, struct slice name, int32_t partitions,
                           struct buf *why);
bool kpolicy_allows_replicas(const struct kmetadata *meta, struct slice name, int32_t partition,
                             int32_t replicas, struct buf *why);
// `keeps`: the settings that the changes do not name keep their values.
bool kpolicy_allows_changes(const struct kmetadata *meta, struct slice name,
                            const struct kconfig_change *changes, int32_t n, bool keeps,
                            struct buf *why);
