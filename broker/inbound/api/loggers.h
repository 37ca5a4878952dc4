// SPDX-License-Identifier: Apache-2.0
//
// The resource type BROKER_LOGGER of DescribeConfigs and IncrementalAlterConfigs. Its name is the
// broker's id, its keys are loggers, and its values are their levels. Kafka: RuntimeLoggerManager.
#pragma once

#include "broker/inbound/api/handlers.h"

static inline bool kdescribe_wants(const struct describe_configs_request_resource *q,
                                   const char *key)
{
    for (int32_t i = 0; i < q->configuration_keys_n; i++) {
        if (slice_eq_str(q->configuration_keys[i], key)) {
            return true;
        }
    }
    return q->configuration_keys_n <= 0;
}

void kloggers_describe(const struct khandlers *h, struct krequest *r,
                       const struct describe_configs_request_resource *q,
                       struct describe_configs_response_result *to);
// Applies all changes, or refuses the item. The item is done afterwards.
void kloggers_alter(struct khandlers *h, struct kpending_item *i, const struct kconfig_change *v,
                    int32_t n, bool validate_only);
