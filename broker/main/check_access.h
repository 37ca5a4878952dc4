// SPDX-License-Identifier: Apache-2.0
//
// The warnings of --check-config about a file that admits others here than it does with Kafka.
#pragma once

#include "broker/config/settings.h"
#include "env.h"

void check_access(const struct logger *log, const struct ksettings *s);
