// SPDX-License-Identifier: Apache-2.0
//
// The levels of the features as clients are told them.
#pragma once

#include "broker/metadata/metadata.h"

// With process.roles they include metadata.version and kraft.version. Otherwise both are 0.
struct kfeatures kfeatures_told(const struct kmetadata *meta);
