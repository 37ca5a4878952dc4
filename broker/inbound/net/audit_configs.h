// SPDX-License-Identifier: Apache-2.0
//
// Settings in the audit. A value is shown only if DescribeConfigs would show it.
#pragma once

#include "broker/inbound/net/request.h"
#include "broker/metadata/topic_config.h"

// "KEY=VALUE" with this operator, "KEY=[hidden]", or "KEY unset" for a null value. `resource` is a
// type such as KCONFIG_OF_TOPIC.
const char *kaudit_setting(struct krequest *r, int8_t resource, struct kcluster_setting x,
                           const char *operator_text);
