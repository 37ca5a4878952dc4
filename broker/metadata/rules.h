// SPDX-License-Identifier: Apache-2.0
//
// Finds out which kind of controller the cluster has at present.
#pragma once

#include "broker/base/controller_rules.h"

struct kmetadata;

const struct kcontroller_rules *krules_of(const struct kmetadata *meta);
